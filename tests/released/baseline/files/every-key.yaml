id: every-key
time_zone: Asia/Seoul
id_schemes: [KR-RRN, TW-NID, VOUCHER]
products:
  - {id: mask, name: Mask}
holidays: [2020-04-30]
rules:
  - id: dates
    from: 2020-03-06T00:00
    limit: 2
    largest_sale: 2
    window: {dates: {first: 2020-03-06, last: 2020-03-08}}
    visit: split
    site_types: ["01"]
    state: active
  - id: week
    from: 2020-03-09T00:00
    limit: 2
    limits:
      - {born: "..1940", limit: 3}
      - {born: "1987", limit: 3}
      - {born: "2002..2009", limit: 4}
      - {born: "2010..", limit: 5}
    largest_sale: 5
    window: calendar-week
    visit: single
    rotation: &rotation
      digit: birth-year
      holidays_open: true
      days: {mon: [1, 6], tue: [2, 7], wed: [3, 8], thu: [4, 9], fri: [5, 0], sat: [1], sun: [2]}
    proxies:
      - {ground: age, born: "..1940", note: a cohabitant}
      - {ground: disabled}
    proxy_day: either
  - id: rolling
    from: 2020-03-16T00:00
    limit: 2
    largest_sale: 2
    window: {rolling_days: 7}
    rotation: {digit: id, days: {mon: [1, 3, 5, 7, 9]}}
    proxy_day: recipient
    state: shadow
  - id: withdrawn
    from: 2020-03-23T00:00
    limit: 2
    largest_sale: 2
    window: calendar-week
    rotation: *rotation
    state: withdrawn
  - id: closed
    from: 2020-07-12T00:00
    closed: true
