// Reads a QR code in the picture of a camera. The page for cards uses it too.

/** @typedef {(video: HTMLVideoElement) => Promise<string | undefined>} Reader */

/**
 * The browser's own reader, or else that of a library, which is loaded only now.
 * @returns {Promise<Reader>}
 */
export async function reader() {
  const Detector = /** @type {any} */ (globalThis).BarcodeDetector;
  if ((await Detector?.getSupportedFormats().catch(() => []))?.includes("qr_code")) {
    const detector = new Detector({ formats: ["qr_code"] });
    return async (video) => (await detector.detect(video))[0]?.rawValue;
  }
  const { decodeQR } = await import("./qr.js");
  const canvas = document.createElement("canvas");
  const context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d", { willReadFrequently: true }));
  return async (video) => {
    [canvas.width, canvas.height] = [video.videoWidth, video.videoHeight];
    context.drawImage(video, 0, 0);
    return decodeQR(context.getImageData(0, 0, canvas.width, canvas.height));
  };
}
