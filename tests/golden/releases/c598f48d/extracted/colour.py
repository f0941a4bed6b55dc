def embed(clips):
    return clips.reshape(len(clips), -1, 3).mean(1)


class Brightness:
    reads = ("clips",)

    def score(self, video):
        return video.open("clips")["features"][:].mean((1, 2))
