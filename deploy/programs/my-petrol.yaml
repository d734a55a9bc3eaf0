# Malaysia's subsidised petrol (BUDI95): litres a month for each driver, and more for e-hailing drivers.
# Sources, read as excerpts:
#   300 L a month                 https://paultan.org/2025/09/30/budi95-bermula-hari-ini-untuk-semua-warga-malaysia/
#   600, then 800 for e-hailing   https://dev-v4.freemalaysiatoday.com/category/nation/2025/11/04/budi95-fuel-quota-raised-to-800l-for-e-hailing-drivers
# Not verified: the shape of the ID, the first days of the higher quotas, 200 L from April 2026, and that nothing is carried over.
# `largest_sale` and `levels` are our choice. Names in other languages than English are model-translated.
# quorate admin program apply deploy/programs/my-petrol.yaml

id: my-petrol
time_zone: Asia/Kuala_Lumpur
id_schemes: [{name: MY-KAD, shapes: ["9{12}"]}]
unit: L
decimals: 3
products: [{id: ron95, name: Subsidised RON95, levels: {few: 50, some: 2000, plenty: 10000}}]
classes: [driver, hailing-600, hailing-800]

rules:
- id: launch
  from: 2025-09-30T00:00
  largest_sale: 300
  allow: [{for: [driver, hailing-600, hailing-800], amount: 300, per: month}]
# The next two start on the day of their announcement. The real first days are not verified.
- id: hailing-600
  from: 2025-10-13T00:00
  largest_sale: 300
  allow:
  - &basic {for: [driver], amount: 300, per: month}
  - {for: [hailing-600, hailing-800], amount: 600, per: month}
- id: hailing-800
  from: 2025-11-04T00:00
  largest_sale: 300
  allow:
  - *basic
  - &middle {for: [hailing-600], amount: 600, per: month}
  - &top {for: [hailing-800], amount: 800, per: month}
# Not verified: the only source is a developer's note (github.com/currylaksa/jimatjalan).
- id: cut
  from: 2026-04-01T00:00
  largest_sale: 300
  allow: [{for: [driver], amount: 200, per: month}, *middle, *top]

icon: ⛽
languages:
- language: en
  program: Subsidised petrol
  classes: {driver: Driver, hailing-600: "E-hailing driver, 600 L", hailing-800: "E-hailing driver, 800 L", other: Not registered}
  site_types: {"01": Petrol station}
  id_schemes: {MY-KAD: MyKad number}
- language: ms
  program: Petrol bersubsidi
  products: {ron95: RON95 bersubsidi}
  classes: {driver: Pemandu, hailing-600: "Pemandu e-hailing, 600 L", hailing-800: "Pemandu e-hailing, 800 L", other: Tidak berdaftar}
  site_types: {"01": Stesen minyak}
  id_schemes: {MY-KAD: Nombor MyKad}
