import features
from features.exchange.search import search

library = features.open("store")
for moment in search(library, "a person riding a bicycle").moments:
    print(moment.video, moment.seconds, moment.value)
