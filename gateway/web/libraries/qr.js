// The reader of QR codes for browsers that have none. `make libraries` bundles it into gateway/web/vendor/qr.js.

// @ts-expect-error: only `make libraries` installs the package.
export { decodeQR } from "qr/decode.js";
