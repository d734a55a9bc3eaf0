# The federal limits on pseudoephedrine in the United States: grams of the base, a day and in any 30 days. Tablets count by their weights.
# An ID is the two letters of the state and the number of its licence or ID card.
# Quorate is not the logbook that the law requires (21 CFR 1314.30). It keeps no names, addresses or signatures, and cannot list who has
# bought. A seller must keep that logbook as well.
# Sources, read as excerpts:
#   3.6 g, 9 g and counts of tablets   https://www.deadiversion.usdoj.gov/pubs/manuals/chem/appendices/app_i.htm
#   the override under threat (Texas)  https://legalfix.com/statutes/state-codes/texas/health-and-safety-code/title-6/subtitle-c/chapter-486/subchapter-b/section-486-0141
# Not verified: the shape of the ID, and how the national log (NPLEx) counts days. The stricter limits of some states are left out.
# `largest_sale` is our choice. Names in other languages than English are model-translated.
# quorate admin program apply deploy/programs/us-pseudoephedrine.yaml

id: us-pseudoephedrine
time_zone: America/New_York
id_schemes: [{name: US-STATE-ID, shapes: ["A{2}X{4,20}"]}]
unit: g
products:
- {id: hcl-30, name: 30 mg HCl, unit: tablet, weight: 0.024577}
- {id: hcl-120, name: 120 mg HCl, unit: tablet, weight: 0.098307}
- {id: sulfate-240, name: 240 mg sulfate, unit: tablet, weight: 0.185074}
- {id: base, name: Other packs as base, decimals: 3}
exceptions: [{ground: threat, lifts_limits: true}]

rules:
- id: federal
  from: 2026-01-01T00:00
  largest_sale: 20
  allow: [{amount: 3.6, per: day}, {amount: 9, per: {days: 30}}]

icon: 💊
languages:
- language: en
  program: Pseudoephedrine
  site_types: {"01": Pharmacy}
  grounds: {threat: Fear of bodily harm}
  units: {tablet.other: tablets}
  id_schemes: {US-STATE-ID: State and ID number}
- language: es
  program: Pseudoefedrina
  products: {hcl-30: Clorhidrato 30 mg, hcl-120: Clorhidrato 120 mg, sulfate-240: Sulfato 240 mg, base: "Otros envases, como base"}
  site_types: {"01": Farmacia}
  grounds: {threat: Temor a una agresión}
  units: {tablet: comprimido, tablet.other: comprimidos}
  id_schemes: {US-STATE-ID: Estado y número de identificación}
