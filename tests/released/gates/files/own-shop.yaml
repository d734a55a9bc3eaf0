id: rice
time_zone: Asia/Seoul
id_schemes: [{name: BOOK, shapes: ["9{8}"]}]
cards: optional
unit: kg
products: [{id: rice, name: Rice}]
classes: [small, large]
rules:
  - id: first
    from: 2020-01-01T00:00
    largest_sale: 50
    own_site: required
    allow:
      - { for: [small], amount: 5, per: week }
      - { for: [large], amount: 10, per: week }
