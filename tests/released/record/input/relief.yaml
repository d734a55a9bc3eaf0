# A ration for vouchers.

id: relief
time_zone: Asia/Seoul
id_schemes: [VOUCHER]
rules:
  - id: first
    from: 2020-01-06T00:00
    limit: 1
    largest_sale: 1
    window: { rolling_days: 14 }
    visit: single
