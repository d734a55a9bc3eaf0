id: ration
time_zone: Asia/Seoul
id_schemes: [KR-RRN]
products:
  - {id: mask, name: Mask}
  - {id: soap, name: Soap}
rules:
  - {id: first, from: 2020-03-02T00:00, limit: 2, largest_sale: 2, window: calendar-week}
  - {id: second, from: 2020-04-06T00:00, limit: 3, largest_sale: 3, window: calendar-week}
