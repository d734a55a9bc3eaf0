# The mask ration of Taiwan in 2020: rolling windows, and weekdays by the last digit of the ID.
# The higher limit for children is not included, because the ID does not contain the year of birth.
# Source: one purchase in seven days, https://cna.com.tw/news/ahel/202002045007.aspx
# Not verified: how purchases before 9 April counted after it. The end on 1 June looks too early: a study has purchases until
# 19 July, https://bmcpublichealth.biomedcentral.com/articles/10.1186/s12889-021-11808-3
# quorate admin program apply deploy/programs/tw-mask-2020.yaml

id: tw-mask-2020
time_zone: Asia/Taipei
id_schemes: [TW-NID]
products:
  - id: mask
    name: Mask

rules:
  # One purchase of at most two in seven days. Odd digits: Monday, Wednesday and Friday. Even digits: Tuesday, Thursday and
  # Saturday. Everybody: Sunday.
  - id: "2020-02-06"
    from: 2020-02-06T00:00
    limit: 2
    largest_sale: 2
    window: {rolling_days: 7}
    visit: single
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
    visit: single
    rotation: *odd_and_even
    proxies: *card

  # One purchase of at most nine in fourteen days, on any day.
  - id: "2020-04-09"
    from: 2020-04-09T00:00
    limit: 9
    largest_sale: 9
    window: {rolling_days: 14}
    visit: single
    proxies: *card

  # The ration has ended.
  - id: "2020-06-01"
    from: 2020-06-01T00:00
    closed: true
