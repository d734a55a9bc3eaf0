id: with-cards
time_zone: Asia/Colombo
id_schemes: [{name: CARD-PLATE, shapes: ["A{3}9{4}"]}]
cards: required
rules:
- {id: weekly, from: 2020-01-01T00:00, largest_sale: 5, allow: [{amount: 5, per: week}]}
