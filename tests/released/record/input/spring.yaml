# Ended long enough ago to be removed.

id: spring
time_zone: Asia/Seoul
id_schemes: [KR-RRN]
products:
  - { id: water, name: Water }
rules:
  - id: first
    from: 2020-01-06T00:00
    limit: 2
    largest_sale: 2
    window: calendar-week
  - id: ended
    from: 2020-02-03T00:00
    closed: true
