# The mask ration of Taiwan in 2020: rolling windows, and weekdays by the last digit of the ID.
# The higher limit for children is not included, because the ID does not contain the year of birth.
# quorate admin program apply deploy/programs/tw-mask-2020.yaml

id: tw-mask-2020
time_zone: Asia/Taipei
id_schemes: [TW-NID]
products:
  - id: mask
    name: Mask

rules:
  # Two in seven days. Odd digits: Monday, Wednesday and Friday. Even digits: Tuesday, Thursday and Saturday.
  # Everybody: Sunday.
  - id: "2020-02-06"
    from: 2020-02-06T00:00
    limit: 2
    largest_sale: 2
    window: {rolling_days: 7}
    visit: split
    rotation: &odd_and_even
      digit: id
      days:
        mon: [1, 3, 5, 7, 9]
        tue: [0, 2, 4, 6, 8]
        wed: [1, 3, 5, 7, 9]
        thu: [0, 2, 4, 6, 8]
        fri: [1, 3, 5, 7, 9]
        sat: [0, 2, 4, 6, 8]
    proxies: &card
      - {ground: card, note: with the health insurance card of one other person}

  - id: "2020-03-05"
    from: 2020-03-05T00:00
    limit: 3
    largest_sale: 3
    window: {rolling_days: 7}
    visit: split
    rotation: *odd_and_even
    proxies: *card

  # Nine in fourteen days, on any day.
  - id: "2020-04-09"
    from: 2020-04-09T00:00
    limit: 9
    largest_sale: 9
    window: {rolling_days: 14}
    visit: split
    proxies: *card

  # The ration has ended.
  - id: "2020-06-01"
    from: 2020-06-01T00:00
    closed: true
