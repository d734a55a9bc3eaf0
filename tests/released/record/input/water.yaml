# A ration that allows more sales than a citizen's record holds.

id: water
time_zone: Asia/Seoul
id_schemes: [KR-RRN]
rules:
  - id: first
    from: 2020-01-06T00:00
    limit: 140
    largest_sale: 10
    window: calendar-week
