# Sells the product of the program `water`, in a time zone whose date is earlier.

id: well
time_zone: America/New_York
id_schemes: [KR-RRN]
products:
  - { id: water, name: Water }
rules:
  - id: first
    from: 2020-01-06T00:00
    limit: 2
    largest_sale: 2
    window: calendar-week
