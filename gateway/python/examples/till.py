"""A complete terminal. It reads one customer a line, such as `850504-1991415 2`, and answers `sold` or `refused`.

It finds its context file through `QUORATE_CONTEXT`, so `quorate sandbox -- python till.py` can examine it.
"""

import sys

import quorate


def serve(till: quorate.PointOfSale, line: str) -> str:
    """Sells to one customer, and returns what the clerk sees."""
    number, _, quantity = line.strip().rpartition(" ")
    if not quantity.isdecimal():
        return "refused type the ID, a space and the quantity"
    try:
        sale = till.sell(number, int(quantity))
    except quorate.QuorateError as error:
        return f"refused {error}"
    if not sale.granted:
        return f"refused {sale.reason}"
    return f"sold {'on paper' if sale.on_paper else 'online'} {sale.request_id}"


def hand_in(till: quorate.PointOfSale) -> None:
    """Uploads what waits, and tells the clerk what is left."""
    report = till.hand_in()
    for entry in report.resent:
        if entry.recovered:
            print(f"the cluster had lost slip {entry.slip.sequence}, and has it again", file=sys.stderr)
    for problem in till.problems():
        print(f"sale {problem.sale_id}: {problem.text}", file=sys.stderr)
    if report.waiting:
        print(f"{report.waiting} not handed in: {report.error or 'not accepted yet'}", file=sys.stderr)


def main() -> None:
    with quorate.PointOfSale.open() as till:
        for line in sys.stdin:
            answer = serve(till, line)
            print(answer, flush=True)
            if answer.startswith("sold online"):
                hand_in(till)
        hand_in(till)


if __name__ == "__main__":
    try:
        main()
    except quorate.QuorateError as error:
        sys.exit(str(error))
