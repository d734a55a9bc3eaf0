id: by-weight
time_zone: Asia/Seoul
id_schemes: [KR-RRN]
unit: kg
decimals: 3
products:
  - {id: flour, name: Flour}
  - {id: salt, name: Salt}
rules:
  - {id: first, from: 2020-03-02T00:00, largest_sale: 10, allow: [{amount: 5, per: week}]}
