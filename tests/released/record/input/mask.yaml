# The ration of most sales in a fixture. Its rules use every key of a program file.

id: mask
time_zone: Asia/Seoul
id_schemes: [KR-RRN]
products:
  - { id: adult, name: 성인용 마스크 }
  - { id: child, name: 소형 마스크 }
holidays: [2020-06-06]
rules:
  - id: first
    from: 2020-01-06T00:00
    limit: 2
    limits:
      - { born: "2002..", limit: 5 }
    largest_sale: 5
    window: calendar-week
    visit: split
    proxies:
      - { ground: family, note: with a family certificate }
      - { ground: age, born: "..1940" }
  - id: withdrawn
    from: 2020-02-03T00:00
    state: withdrawn
    limit: 9
    largest_sale: 9
    window: { dates: { first: 2020-02-03, last: 2020-02-09 } }
  - id: stricter
    from: 2020-03-02T00:00
    state: shadow
    limit: 1
    largest_sale: 1
    window: { rolling_days: 7 }
  - id: july
    from: 2020-07-06T00:00
    limit: 3
    largest_sale: 3
    window: calendar-week
    visit: single
    site_types: ["01", "02"]
    rotation:
      digit: birth-year
      holidays_open: true
      days: { mon: [1, 6], tue: [2, 7], wed: [3, 8], thu: [4, 9], fri: [5, 0] }
    proxies:
      - { ground: family }
    proxy_day: either
  - id: ended
    from: 2020-08-03T00:00
    closed: true
