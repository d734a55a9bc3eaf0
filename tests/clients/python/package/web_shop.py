"""A web application with one point of sale for all its threads and workers. `/ID` sells one unit; `/` hands in."""

import json
import os

import quorate

till = quorate.PointOfSale.open(timeout=30)
# With --preload, the workers inherit a connection that has been used.
till.prepare()


def application(environment, start_response):
    if citizen := environment["PATH_INFO"].strip("/"):
        sale = till.sell(citizen)
        answer = {"sale": str(sale.request_id), "granted": sale.granted, "on_paper": sale.on_paper, "worker": os.getpid()}
    else:
        answer = {"waiting": till.hand_in().waiting}
    start_response("200 OK", [("Content-Type", "application/json")])
    return [json.dumps(answer).encode()]
