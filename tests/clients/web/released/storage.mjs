// Copies what a page has stored in the browser to JSON, and back. The files of a profile would not do: only some versions of
// Chromium can open them. These functions run in the page.

/** Keeps a copy of each key that the page generates, because the browser never gives out the key itself. */
export function keepKeys() {
  const { subtle } = crypto;
  const generate = subtle.generateKey.bind(subtle);
  globalThis.keptKeys = {};
  subtle.generateKey = async (algorithm, isExtractable, usages) => {
    const keep = async (key) => {
      const jwk = await subtle.exportKey("jwk", key);
      globalThis.keptKeys[key.algorithm.name + key.type] = jwk;
      return subtle.importKey("jwk", jwk, algorithm, isExtractable || key.type === "public", key.usages);
    };
    const made = await generate(algorithm, true, usages);
    return made instanceof CryptoKey
      ? keep(made)
      : { publicKey: await keep(made.publicKey), privateKey: await keep(made.privateKey) };
  };
}

/** All of IndexedDB and localStorage. A value that JSON lacks is an object with the field `$`. */
export async function readStorage() {
  const done = (request) =>
    new Promise((resolve, reject) => {
      request.onsuccess = () => resolve(request.result);
      request.onerror = () => reject(request.error);
    });
  const encode = (value) => {
    if (value === undefined) return { $: "undefined" };
    if (typeof value === "bigint") return { $: "bigint", digits: String(value) };
    if (value === null || typeof value !== "object") return value;
    if (value instanceof Uint8Array) return { $: "bytes", bytes: [...value] };
    if (value instanceof CryptoKey) {
      const { algorithm, extractable, usages, type } = value;
      return { $: "key", jwk: globalThis.keptKeys[algorithm.name + type], algorithm, extractable, usages };
    }
    if (Array.isArray(value)) return value.map(encode);
    if (value.constructor !== Object) throw new Error(`cannot copy a ${value.constructor.name}`);
    return Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, encode(inner)]));
  };
  const databases = [];
  for (const { name, version } of await indexedDB.databases()) {
    const database = await done(indexedDB.open(name));
    const stores = [];
    for (const name of database.objectStoreNames) {
      const store = database.transaction(name).objectStore(name);
      const { keyPath, autoIncrement, indexNames } = store;
      if (indexNames.length > 0) throw new Error(`cannot copy the indexes of ${name}`);
      const [keys, values] = await Promise.all([done(store.getAllKeys()), done(store.getAll())]);
      stores.push({ name, keyPath, autoIncrement, rows: encode(keys.map((key, at) => [key, values[at]])) });
    }
    database.close();
    databases.push({ name, version, stores });
  }
  return { databases, local: { ...localStorage } };
}

/** Writes what `readStorage` has returned into an empty browser. */
export async function writeStorage({ databases, local }) {
  const decode = async (value) => {
    if (value === null || typeof value !== "object") return value;
    if (Array.isArray(value)) return Promise.all(value.map(decode));
    if (value.$ === "undefined") return undefined;
    if (value.$ === "bigint") return BigInt(value.digits);
    if (value.$ === "bytes") return Uint8Array.from(value.bytes);
    if (value.$ === "key") return crypto.subtle.importKey("jwk", value.jwk, value.algorithm, value.extractable, value.usages);
    return Object.fromEntries(await decode(Object.entries(value)));
  };
  for (const { name, version, stores } of await decode(databases)) {
    const request = indexedDB.open(name, version);
    request.onupgradeneeded = () => {
      for (const { name, keyPath, autoIncrement, rows } of stores) {
        const store = request.result.createObjectStore(name, { keyPath, autoIncrement });
        for (const [key, value] of rows) store.add(value, keyPath === null ? key : undefined);
      }
    };
    await new Promise((resolve, reject) => {
      request.onsuccess = () => resolve(request.result.close());
      request.onerror = () => reject(request.error);
    });
  }
  Object.assign(localStorage, local);
}
