id: mask
time_zone: Asia/Seoul
id_schemes: [KR-RRN]
classes: [child]
products:
  - {id: adult, name: Mask for adults}
  - {id: child, name: Mask for children}
holidays: ["2020-05-05"]
rules:
  # Three a week in one visit, five for children, at pharmacies and post offices. One weekday each; weekends and holidays are open.
  - id: "2020-04-27"
    from: 2020-04-27T00:00
    largest_sale: 5
    allow:
      - {for: [other], amount: 3, per: week}
      - {for: [child], amount: 5, per: week}
      - {sales: 1, per: week}
    rotation:
      digit: birth-year
      holidays_open: true
      days: {mon: [1, 6], tue: [2, 7], wed: [3, 8], thu: [4, 9], fri: [5, 0]}
    site_types: ["01", "02"]
    proxies:
      - {ground: age, born: "..1940", note: a cohabitant with the resident register}
    proxy_day: either

  # Only counted: what would ten in 14 days have decided?
  - id: ten-in-14-days
    from: 2020-05-11T00:00
    largest_sale: 10
    allow: [{amount: 10, per: {days: 14}}]
    proxies: []
    state: shadow

  - id: end
    from: 2020-07-12T00:00
    closed: true
