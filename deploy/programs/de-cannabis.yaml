# Germany's growers' clubs: grams a day and a month, and less, of mild cannabis only, for members under 21.
# Register a member aged 18 to 20 as young, until the eve of the 21st birthday, then adult. Seeds and cuttings are left out.
# Source, read as an excerpt: sections 19 to 22 of the Konsumcannabisgesetz, https://buzer.de/s1.htm?a=19-22&ag=16377
# Not verified: member numbers are each club's own, and this shape is invented.
# `largest_sale` is our choice.
# quorate admin program apply deploy/programs/de-cannabis.yaml

id: de-cannabis
time_zone: Europe/Berlin
id_schemes: [{name: DE-CLUB, shapes: ["X{4,12}"]}]
unit: g
decimals: 2
products: [{id: mild, name: Up to 10 % THC}, {id: strong, name: Above 10 % THC}]
classes: [young, adult]

rules:
- id: kcang-19
  from: 2024-07-01T00:00
  largest_sale: 50
  allow:
  - {for: [adult], amount: 25, per: day}
  - {for: [adult], amount: 50, per: month}
  - {for: [young], of: [mild], amount: 25, per: day}
  - {for: [young], of: [mild], amount: 30, per: month}

icon: 🌿
languages:
- language: en
  program: Growers' club
  classes: {young: Aged 18 to 20, adult: Aged 21 or over, other: Not a member}
  site_types: {"01": Club}
  id_schemes: {DE-CLUB: Member number}
