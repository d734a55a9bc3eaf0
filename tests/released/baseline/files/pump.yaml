id: pump
time_zone: Asia/Seoul
id_schemes: [{name: PLATE, shapes: ["A{3}9{4}"]}]
unit: L
decimals: 3
products:
  - {id: kerosene, name: Kerosene}
rules:
  - {id: first, from: 2020-03-02T00:00, largest_sale: 40, allow: [{amount: 15, per: week}]}
