# India's ration card: grain a month for each member of a priority household, and for each of the poorest (AAY) households, which also get
# sugar. In the monsoon of 2025, three months of grain could be drawn at once.
# Sources, read as excerpts:
#   5 and 35 kg    https://datais.info/loksabha/question/61bc2111d91ea291d26141d4129004c7/Coverage+of+NFSA
#   sugar          https://menafn.com/1107796672/Cabinet-Approves-Extension-Of-Sugar-Subsidy-Scheme-For-Poor-By-2-Years
#   three months   https://menafn.com/1109639365/Centre-To-Distribute-3-Months-Ration-In-One-Go-Whos-Eligible-And-How-To-Apply
#   exceptions     https://www.telegraphindia.com/india/ration-advice-to-states-181347
# Not verified: the shape of the ID, that grain lapses at the end of the month, and sugar after March 2026.
# `largest_sale` and `levels` are our choice. Names in other languages than English are model-translated.
# quorate admin program apply deploy/programs/in-ration-card.yaml

id: in-ration-card
time_zone: Asia/Kolkata
id_schemes: [{name: IN-RC, shapes: ["9{10,12}"]}]
unit: kg
decimals: 3
products:
- {id: rice, name: Rice, levels: &sacks {few: 35, some: 500, plenty: 2000}}
- {id: wheat, name: Wheat, levels: *sacks}
- {id: sugar, name: Sugar, levels: {few: 1, some: 20, plenty: 50}}
classes: [priority, aay]
exceptions: [{ground: no-fingerprint}]

rules:
- id: monthly
  from: 2025-01-01T00:00
  largest_sale: 500
  allow: &monthly
  - {for: [priority], of: &grain [rice, wheat], amount: 5, times: members, per: month}
  - {for: [aay], of: *grain, amount: 35, per: month}
  - &sugar {for: [aay], of: [sugar], amount: 1, per: month}
- id: monsoon
  from: 2025-06-01T00:00
  largest_sale: 500
  allow:
  - {for: [priority], of: *grain, amount: 15, times: members, per: &q {months: 3, from: 2025-06-01}}
  - {for: [aay], of: *grain, amount: 105, per: *q}
  - *sugar
- {id: monthly-again, from: 2025-09-01T00:00, largest_sale: 500, allow: *monthly}

icon: 🌾
languages:
- language: en
  program: Ration card
  classes: {priority: Priority household, aay: Antyodaya household, other: Not registered}
  site_types: {"01": Fair price shop}
  grounds: {no-fingerprint: Fingerprint not recognised}
  id_schemes: {IN-RC: Ration card number}
- language: hi
  program: राशन कार्ड
  products: {rice: चावल, wheat: गेहूँ, sugar: चीनी}
  classes: {priority: प्राथमिकता परिवार, aay: अंत्योदय परिवार, other: पंजीकृत नहीं}
  site_types: {"01": उचित मूल्य की दुकान}
  grounds: {no-fingerprint: उँगली का निशान नहीं मिला}
  units: {kg: किलो}
  id_schemes: {IN-RC: राशन कार्ड संख्या}
- language: ta
  program: குடும்ப அட்டை
  products: {rice: அரிசி, wheat: கோதுமை, sugar: சர்க்கரை}
  classes: {priority: முன்னுரிமைக் குடும்பம், aay: அந்தியோதயா குடும்பம், other: பதிவு செய்யப்படவில்லை}
  site_types: {"01": நியாய விலைக் கடை}
  grounds: {no-fingerprint: கைரேகை பொருந்தவில்லை}
  units: {kg: கிலோ}
  id_schemes: {IN-RC: குடும்ப அட்டை எண்}
