id: soap-2019
time_zone: Asia/Seoul
id_schemes: [KR-RRN]
products:
  - {id: bar, name: Bar}
rules:
  - {id: first, from: 2019-01-07T00:00, limit: 2, largest_sale: 2, window: calendar-week}
  - {id: end, from: 2019-02-04T00:00, closed: true}
