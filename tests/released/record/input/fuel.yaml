# An extended program: a register, cards, decimals, baskets and a long window.

id: fuel
time_zone: Asia/Seoul
id_schemes: [{name: PLATE, shapes: ["A{3}9{4}"]}]
cards: optional
unit: L
decimals: 3
products: [{id: petrol, name: Petrol}, {id: diesel, name: Diesel}]
classes: [car, van]
icon: ⛽
languages: [{language: es, products: {petrol: Gasolina}}]
rules:
  - id: first
    from: 2020-01-01T00:00
    largest_sale: 100
    allow:
      - { for: [car], amount: 15, per: week }
      - { for: [van], amount: 20, times: members, per: week }
      - { sales: 50, per: { days: 366 } }
