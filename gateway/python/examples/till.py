"""A complete terminal. It reads one customer a line, such as `850504-1991415 2`, and answers `sold` or `refused`.

If the check digit of a number does not match, the clerk compares it with the card, and repeats the line with `!` at its end.

It finds its context file through `QUORATE_CONTEXT`, so `quorate sandbox -- python till.py` can examine it.
"""

import sys

import quorate


def sell(till: quorate.PointOfSale, number: str, quantity: str, *, is_confirmed: bool) -> quorate.Sale:
    try:
        return till.sell(number, int(quantity))
    except quorate.UnconfirmedIdError:
        if not is_confirmed:
            raise
        return till.sell(number, int(quantity), id_confirmed=True)


def serve(till: quorate.PointOfSale, line: str) -> str:
    """Sells to one customer, and returns what the clerk sees."""
    is_confirmed = line.strip().endswith("!")
    number, _, quantity = line.strip().rstrip("! ").rpartition(" ")
    if not quantity.isdecimal():
        return "refused type the ID, a space and the quantity"
    try:
        sale = sell(till, number, quantity, is_confirmed=is_confirmed)
    except quorate.QuorateError as error:
        return f"refused {error}"
    if not sale.granted:
        return f"refused {sale.reason}"
    return f"sold {'on paper' if sale.on_paper else 'online'} {sale.request_id}"


def show_problems(till: quorate.PointOfSale) -> None:
    for problem in till.problems():
        print(f"sale {problem.sale_id}: {problem.text}", file=sys.stderr)


def hand_in(till: quorate.PointOfSale) -> None:
    """Uploads what the online sales have not sent yet, and tells the clerk what is left."""
    report = till.hand_in()
    for entry in report.resent:
        if entry.recovered:
            print(f"the cluster had lost slip {entry.slip.sequence}, and has it again", file=sys.stderr)
    show_problems(till)
    if report.waiting:
        print(f"{report.waiting} not handed in: {report.error or 'not accepted yet'}", file=sys.stderr)


def main() -> None:
    with quorate.PointOfSale.open() as till:
        for line in sys.stdin:
            answer = serve(till, line)
            print(answer, flush=True)
            if answer.startswith("sold online"):
                show_problems(till)
        hand_in(till)


if __name__ == "__main__":
    try:
        main()
    except quorate.QuorateError as error:
        sys.exit(str(error))
