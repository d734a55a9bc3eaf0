# A ration program: quorate admin program apply program.yaml
# To add rules, append them and apply the file again. The latest active rule whose `from` has passed is in force.
# See deploy/programs for complete programs, also with litres, classes of holders, months and IDs of other countries.

id: mask
time_zone: Asia/Seoul
# The IDs that give a right to the ration: KR-RRN, TW-NID or VOUCHER. Each ID has a ration of its own, so list two
# schemes only if nobody has an ID of both.
id_schemes: [KR-RRN]
rules:
  # Every decision names the id of its rule. `from` is a local time in `time_zone`.
  - id: "2020-03-09"
    from: 2020-03-09T00:00
    # Units that a person may buy in one window, and the largest quantity in one sale.
    limit: 2
    largest_sale: 2
    # Monday to Sunday. Also possible: {rolling_days: 7}, or {dates: {first: 2020-03-06, last: 2020-03-08}}.
    window: calendar-week
    # split: any number of sales within the limit. single: one sale per window.
    visit: split

  - id: "2020-04-27"
    from: 2020-04-27T00:00
    limit: 3
    largest_sale: 3
    window: calendar-week
    visit: split
