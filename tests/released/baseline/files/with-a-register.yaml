id: books
time_zone: Asia/Seoul
id_schemes: [{name: BOOK, shapes: ["9{8}"]}]
unit: kg
products: [{id: millet, name: Millet}]
classes: [small, large]
rules:
- id: first
  from: 2020-01-06T00:00
  largest_sale: 50
  allow:
  - {for: [small], amount: 5, per: week}
  - {for: [large], amount: 5, times: members, per: week}
