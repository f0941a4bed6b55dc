import features
from features.exchange.search import search

store = features.open("store")
for match in search(store, "a person riding a bicycle").moments:
    print(match.video, match.seconds, match.value)
