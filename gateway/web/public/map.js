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

/**
 * A row of /v1/sites.
 * @typedef {object} Site
 * @property {string} name
 * @property {string} address
 * @property {?string} notice
 * @property {number} latitude
 * @property {number} longitude
 * @property {"plenty" | "some" | "few"} level
 * @property {number} available
 * @property {?string} updated_at
 */

/**
 * A site as the map shows it.
 * @typedef {{ site: Site, isSure: boolean, text: string }} Stock
 */

const levels = ["plenty", "some", "few"];
/** Pins that are closer than this, across and down, would cover each other. Pixels. */
const room = { x: 84, y: 28 };

/**
 * The stock of each site, the most promising first.
 * @param {Site[]} sites
 * @param {DOMStringMap} page what the small map says
 * @returns {Stock[]}
 */
function stocks(sites, page) {
  const all = sites.map((site) => {
    const isSure = !(Date.parse(site.updated_at) < Number(page.sureSince));
    const number = String(site.available).replace(/\B(?=(\d{3})+$)/g, () => page.thousands);
    const amount = `${number} ${page.unit}`.trim();
    return { site, isSure, text: `${amount}${isSure ? "" : "?"}` };
  });
  const rank = ({ site }) => levels.indexOf(site.level);
  return all.sort((a, b) => b.isSure - a.isSure || rank(a) - rank(b) || b.site.available - a.site.available);
}

/**
 * Sites whose pins would cover each other share that of the first, as the shops of one building do.
 * @param {Stock[]} all
 * @param {(site: Site) => { x: number, y: number }} pixelOf
 * @returns {Stock[][]}
 */
function groups(all, pixelOf) {
  const pins = [];
  for (const stock of all) {
    const { x, y } = pixelOf(stock.site);
    const shared = pins.find((pin) => Math.abs(pin.x - x) < room.x && Math.abs(pin.y - y) < room.y);
    if (shared) shared.group.push(stock);
    else pins.push({ x, y, group: [stock] });
  }
  return pins.map((pin) => pin.group);
}

/**
 * What a tap on a pin shows.
 * @param {Stock[]} group
 * @returns {HTMLElement}
 */
function describe(group) {
  const list = document.createElement("ul");
  for (const { site, text } of group) {
    const item = document.createElement("li");
    item.dir = "auto";
    const name = document.createElement("strong");
    name.textContent = `${site.name}: ${text}`;
    item.append(name, document.createElement("br"), site.address);
    if (site.notice) item.append(document.createElement("br"), site.notice);
    list.append(item);
  }
  return list;
}

/**
 * Covers the page with a map around the place of the small one.
 * @param {HTMLElement} small
 * @param {HTMLButtonElement} opener gets the focus back
 */
export async function show(small, opener) {
  await Promise.all([loadStyle(), import(`./leaflet.js${version}`)]);
  const { map, tileLayer, marker, divIcon, circle, circleMarker, layerGroup } = globalThis.L;
  const { place, product, zoom, tiles, source, zoomIn, close: closeText } = small.dataset;

  const large = document.createElement("div");
  large.className = "large";
  const ground = document.createElement("div");
  // Leaflet lays out from left to right.
  ground.dir = "ltr";
  const close = document.createElement("button");
  close.className = "open";
  close.textContent = "×";
  close.setAttribute("aria-label", closeText);
  large.append(ground, close);
  document.body.append(large);

  const view = map(ground, { attributionControl: false, zoomControl: false, minZoom: 11, maxZoom: 18 });
  const centre = place.split(",").map(Number);
  view.setView(centre, Number(zoom));
  // Tile servers refuse requests without a Referer. The rest of the page's address says where its visitor is.
  tileLayer(tiles, { maxNativeZoom: 17, referrerPolicy: "origin" }).addTo(view);
  circleMarker(centre, { radius: 8, color: "#fff", weight: 3, fillColor: "#256ef4", fillOpacity: 1 }).addTo(view);
  for (const ring of small.querySelectorAll(".distance")) {
    const radius = Number(ring.getAttribute("data-metres"));
    circle(centre, { radius, className: "distance", fill: false, interactive: false }).addTo(view);
  }
  const note = document.createElement("p");
  note.className = "source";
  note.textContent = source;
  large.append(note);

  const pins = layerGroup().addTo(view);
  const draw = async () => {
    const bbox = view.getBounds().toBBoxString();
    const query = new URLSearchParams({ product, bbox, in_stock: "1", per_page: "1000" });
    const answer = await fetch(`/v1/sites?${query}`).then((it) => it.json());
    // Opening a popup can move the map, and new pins would close it.
    if (pins.getLayers().some((pin) => pin.isPopupOpen())) return;
    pins.clearLayers();
    note.textContent = answer.total > answer.sites.length ? `${zoomIn} ${source}` : source;
    const pixelOf = (site) => view.latLngToLayerPoint([site.latitude, site.longitude]);
    for (const group of groups(stocks(answer.sites, small.dataset), pixelOf)) {
      const [{ site, isSure, text }, ...others] = group;
      const label = document.createElement("b");
      label.textContent = others.length ? `${text} (+${others.length})` : text;
      const size = [22 + 8 * label.textContent.length, 26];
      const icon = divIcon({ className: `pin ${isSure ? site.level : "unsure"}`, html: label, iconSize: size });
      const title = group.map((it) => `${it.site.name}: ${it.text}`).join(", ");
      marker([site.latitude, site.longitude], { icon, title })
        .bindPopup(() => describe(group), { closeButton: false, maxHeight: 280, maxWidth: 260 })
        .addTo(pins);
    }
  };
  // Without a connection, the pins stay as they are.
  const redraw = () => draw().catch(() => {});
  view.on("moveend", redraw);
  view.on("dragstart zoomstart", () => view.closePopup());
  redraw();

  // The map is an entry of the history, so that Back closes it. Its own ways to close go back, too.
  history.pushState(null, "");
  const leave = () => {
    removeEventListener("keydown", onKey);
    close.onclick = null;
    history.back();
  };
  const onKey = (event) => event.key === "Escape" && leave();
  const end = () => {
    removeEventListener("keydown", onKey);
    view.remove();
    large.remove();
    opener.focus();
  };
  addEventListener("popstate", end, { once: true });
  addEventListener("keydown", onKey);
  close.onclick = leave;
  close.focus();
}
