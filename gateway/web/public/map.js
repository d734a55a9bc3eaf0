// The large map: Leaflet, with the gateway's own tiles or those that its configuration names.

// Leaflet sets this text as markup, to see whether the browser knows SVG. Nothing else may ever become markup.
globalThis.trustedTypes?.createPolicy("default", {
  createHTML(text) {
    if (text !== "<svg/>" && /[<&]/.test(text)) throw new TypeError(`markup from text: ${text.slice(0, 60)}`);
    return text;
  },
});

const version = new URL(import.meta.url).search;

function loadStyle() {
  return new Promise((resolve, reject) => {
    const link = document.createElement("link");
    link.rel = "stylesheet";
    link.href = `/leaflet.css${version}`;
    link.onload = resolve;
    link.onerror = reject;
    document.head.append(link);
  });
}

/** What a tap on a place shows. */
function describe(site) {
  const text = document.createElement("div");
  const name = document.createElement("strong");
  name.textContent = site.name;
  text.append(name, document.createElement("br"), site.address);
  if (site.notice) text.append(document.createElement("br"), site.notice);
  return text;
}

/**
 * Covers the page with a map around the place of the small one.
 * @param {HTMLElement} small
 * @param {HTMLButtonElement} opener gets the focus back
 */
export async function show(small, opener) {
  await Promise.all([loadStyle(), import(`./leaflet.js${version}`)]);
  const { map, tileLayer, marker, divIcon, circleMarker, layerGroup } = globalThis.L;
  const { place, product, tiles, source, close: closeText } = small.dataset;

  const large = document.createElement("div");
  large.className = "large";
  const ground = document.createElement("div");
  const close = document.createElement("button");
  close.className = "open";
  close.textContent = "×";
  close.setAttribute("aria-label", closeText);
  large.append(ground, close);
  document.body.append(large);

  const view = map(ground, { attributionControl: false, zoomControl: false, minZoom: 11, maxZoom: 18 });
  const centre = place.split(",").map(Number);
  view.setView(centre, 16);
  // Tile servers refuse requests without a Referer. The rest of the page's address says where its visitor is.
  tileLayer(tiles, { maxNativeZoom: 17, referrerPolicy: "origin" }).addTo(view);
  circleMarker(centre, { radius: 8, color: "#fff", weight: 3, fillColor: "#256ef4", fillOpacity: 1 }).addTo(view);
  const note = document.createElement("p");
  note.className = "source";
  note.textContent = source;
  large.append(note);

  const pins = layerGroup().addTo(view);
  const draw = async () => {
    const bbox = view.getBounds().toBBoxString();
    const query = new URLSearchParams({ product, bbox, in_stock: "1", per_page: "300" });
    const answer = await fetch(`/v1/sites?${query}`).then((it) => it.json());
    pins.clearLayers();
    for (const site of answer.sites) {
      // There is no number if only levels are public.
      const text = String(site.available ?? small.dataset[site.level]);
      const label = document.createElement("b");
      label.textContent = text;
      const size = [22 + 8 * text.length, 26];
      const icon = divIcon({ className: `pin ${site.level}`, html: label, iconSize: size });
      marker([site.latitude, site.longitude], { icon, title: site.name, alt: `${site.name}: ${text}` })
        .bindPopup(describe(site), { closeButton: false })
        .addTo(pins);
    }
  };
  // Without a connection, the pins stay as they are.
  const redraw = () => draw().catch(() => {});
  view.on("moveend", redraw);
  redraw();

  const end = () => {
    removeEventListener("keydown", onKey);
    view.remove();
    large.remove();
    opener.focus();
  };
  const onKey = (event) => event.key === "Escape" && end();
  addEventListener("keydown", onKey);
  close.onclick = end;
  close.focus();
}
