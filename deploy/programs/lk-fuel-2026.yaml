# Sri Lanka's fuel pass of March 2026: litres a week by class of vehicle, a QR code for each vehicle, odd and even days.
# Sources, read as excerpts:
#   weekly quotas from 15 March  https://lankasara.com/?p=211451
#   odd and even days            http://adaderana.lk/news/119935/fuel-distribution-to-follow-odd-even-number-plate-system-starting-today
#   1 April is open to all       https://www.dailymirror.lk/breaking-news/CPC-allows-fuel-for-all-vehicles-tomorrow-under-QR-system/108-336830
# Not verified: the shapes of plates, the quota of land vehicles, the night on which the week begins, and every later change
# (the quotas probably rose).
# `largest_sale` and `levels` are our choice. Names in other languages than English are model-translated.
# quorate admin program apply deploy/programs/lk-fuel-2026.yaml

id: lk-fuel-2026
time_zone: Asia/Colombo
id_schemes: [{name: LK-PLATE, shapes: ["A{2,3}9{4}", "9{5,7}"]}]
cards: required
unit: L
decimals: 3
products:
- {id: petrol, name: Petrol, levels: &tank {few: 50, some: 1000, plenty: 5000}}
- {id: diesel, name: Diesel, levels: *tank}
classes: [motorcycle, quadricycle, car, three-wheeler, land, van, special, bus, lorry]
holidays: [2026-04-01]

rules:
- id: weekly
  from: 2026-03-15T06:00
  largest_sale: 200
  allow: &litres
  - {for: [motorcycle, quadricycle], amount: 5, per: week}
  - {for: [car, three-wheeler], amount: 15, per: week}
  - {for: [land], amount: 25, per: week}
  - {for: [van, special], amount: 40, per: week}
  - {for: [bus], amount: 60, per: week}
  - {for: [lorry], amount: 200, per: week}
- id: odd-even
  from: 2026-03-19T00:00
  largest_sale: 200
  allow: *litres
  rotation: {digit: id, dates: odd-even, holidays_open: true}

icon: ⛽
languages:
- language: en
  program: Fuel pass
  classes: {motorcycle: Motorcycle, quadricycle: Quadricycle, car: Car, three-wheeler: Three-wheeler, land: Land vehicle, van: Van,
    special: Special-purpose vehicle, bus: Bus, lorry: Lorry, other: Not registered}
  site_types: {"01": Filling station}
  id_schemes: {LK-PLATE: Number plate}
- language: si
  program: ඉන්ධන බලපත්‍රය
  products: {petrol: පෙට්‍රල්, diesel: ඩීසල්}
  classes: {motorcycle: යතුරුපැදිය, quadricycle: ක්වොඩ්‍රිසයිකලය, car: මෝටර් රථය, three-wheeler: ත්‍රිරෝද රථය, land: ඉඩම් වාහනය,
    van: වෑන් රථය, special: විශේෂ කාර්ය වාහනය, bus: බස් රථය, lorry: ලොරිය, other: ලියාපදිංචි නැත}
  site_types: {"01": ඉන්ධන පිරවුම්හල}
  id_schemes: {LK-PLATE: වාහන අංකය}
- language: ta
  program: எரிபொருள் அட்டை
  products: {petrol: பெட்ரோல், diesel: டீசல்}
  classes: {motorcycle: மோட்டார் சைக்கிள், quadricycle: குவாட்ரிசைக்கிள், car: கார், three-wheeler: முச்சக்கர வண்டி, land: காணி வாகனம்,
    van: வேன், special: விசேட தேவை வாகனம், bus: பேருந்து, lorry: லொறி, other: பதிவு செய்யப்படவில்லை}
  site_types: {"01": எரிபொருள் நிலையம்}
  id_schemes: {LK-PLATE: வாகன எண்}
- language: es
  program: Pase de combustible
  products: {petrol: Gasolina, diesel: Diésel}
  classes: {motorcycle: Motocicleta, quadricycle: Cuadriciclo, car: Automóvil, three-wheeler: Mototaxi, land: Vehículo agrícola,
    van: Furgoneta, special: Vehículo especial, bus: Autobús, lorry: Camión, other: Sin registrar}
  site_types: {"01": Gasolinera}
  id_schemes: {LK-PLATE: Matrícula}
- language: ar
  program: بطاقة الوقود
  products:
    petrol: بنزين
    diesel: ديزل
  classes:
    motorcycle: دراجة نارية
    quadricycle: مركبة رباعية خفيفة
    car: سيارة
    three-wheeler: مركبة ثلاثية العجلات
    land: مركبة زراعية
    van: شاحنة صغيرة
    special: مركبة لأغراض خاصة
    bus: حافلة
    lorry: شاحنة
    other: غير مسجلة
  site_types:
    "01": محطة وقود
  units:
    L: لتر
  id_schemes:
    LK-PLATE: رقم اللوحة
- language: ko
  program: 연료 패스
  products: {petrol: 휘발유, diesel: 경유}
  classes: {motorcycle: 오토바이, quadricycle: 초소형 사륜차, car: 승용차, three-wheeler: 삼륜차, land: 농업용 차량, van: 승합차,
    special: 특수 차량, bus: 버스, lorry: 화물차, other: 미등록}
  site_types: {"01": 주유소}
  id_schemes: {LK-PLATE: 차량 번호}
