// Keeps the answer up to date, asks the phone where it is, and opens the large map. The page works without it.

const answer = document.getElementById("answer");
/** The answer as the gateway sent it. */
let sent = answer.cloneNode(true);
let receivedAt = Date.now();

/**
 * Loads this page's answer again. The browser asks whether its copy is current, so an unchanged answer is one packet.
 * @returns {Promise<Document>}
 */
function load() {
  const url = new URL(location.href);
  url.searchParams.set("part", "answer");
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open("GET", url);
    request.responseType = "document";
    request.timeout = 10000;
    request.onload = () => (request.status === 200 && request.response ? resolve(request.response) : reject());
    request.onerror = request.ontimeout = reject;
    request.send();
  });
}

async function refresh() {
  if (document.hidden) return;
  const page = await load().catch(() => null);
  const next = page && page.getElementById("answer");
  if (!next) return;
  receivedAt = Date.now();
  if (!next.isEqualNode(sent)) {
    const focused = answer.contains(document.activeElement) && document.activeElement.getAttribute("href");
    sent = next;
    answer.replaceChildren(...document.importNode(next, true).childNodes);
    enhance();
    if (focused) answer.querySelector(`[href="${CSS.escape(focused)}"]`)?.focus({ preventScroll: true });
  }
  showAge();
}

/** Says how old the answer is. The gateway's own delay counts. */
function showAge() {
  const age = answer.querySelector(".age");
  const seconds = Math.round((Date.now() - receivedAt) / 1000) + Number(age.dataset.lag);
  const isOld = seconds > Number(age.dataset.old);
  age.classList.toggle("old", isOld);
  const text = isOld ? age.dataset.minutes : age.dataset.seconds;
  age.lastElementChild.textContent = text.replace("{}", String(isOld ? Math.ceil(seconds / 60) : seconds));
}

/** What only works with a script. */
function enhance() {
  const isApple = /iPhone|iPad|Macintosh/.test(navigator.userAgent);
  if (!/Android/.test(navigator.userAgent)) {
    // Only Android knows geo: links.
    for (const link of answer.querySelectorAll("[data-place]:not(.map)")) {
      const [latitude, longitude] = link.dataset.place.split(",");
      link.href = isApple
        ? `https://maps.apple.com/?daddr=${latitude},${longitude}&dirflg=w`
        : `https://www.openstreetmap.org/?mlat=${latitude}&mlon=${longitude}#map=18/${latitude}/${longitude}`;
    }
    for (const link of answer.querySelectorAll("[data-address]")) {
      const address = encodeURIComponent(link.dataset.address);
      link.href = isApple ? `https://maps.apple.com/?q=${address}` : `https://www.openstreetmap.org/search?query=${address}`;
    }
  }
  const map = answer.querySelector(".map");
  if (!map) return;
  const open = document.createElement("button");
  open.className = "open";
  open.textContent = "+";
  open.setAttribute("aria-label", map.dataset.open);
  open.onclick = async () => {
    const { show } = await import(`./map.js${new URL(import.meta.url).search}`);
    show(map, open);
  };
  map.append(open);
}

// A list for other sites has no form.
const form = document.querySelector("form");
form?.querySelector(".here").addEventListener("click", (event) => {
  if (!navigator.geolocation) return;
  event.preventDefault();
  const byName = () => form.elements.namedItem("q").focus();
  const near = ({ coords }) => {
    const query = new URLSearchParams(new FormData(form));
    query.delete("q");
    // Some hundred metres: enough to find a shop, and few enough places for a cache.
    query.set("near", `${coords.latitude.toFixed(3)},${coords.longitude.toFixed(3)}`);
    location.assign(`?${query}`);
  };
  navigator.geolocation.getCurrentPosition(near, byName, { maximumAge: 60000, timeout: 10000 });
});

// The gateway knows only the names of the languages that it has texts for.
for (const link of document.querySelectorAll("a[data-unnamed]")) {
  const tag = link.getAttribute("hreflang");
  try {
    link.textContent = new Intl.DisplayNames([tag], { type: "language" }).of(tag);
  } catch {
    // The tag stays.
  }
}

// The products are in one line, which may be wider than a phone.
document.querySelector(".offers [aria-current]")?.scrollIntoView({ block: "nearest", inline: "nearest" });

function poll() {
  // Not all phones at the same moment.
  setTimeout(() => refresh().then(poll), 10000 + Math.random() * 10000);
}

enhance();
showAge();
setInterval(showAge, 1000);
poll();
document.addEventListener("visibilitychange", refresh);
addEventListener("online", refresh);
