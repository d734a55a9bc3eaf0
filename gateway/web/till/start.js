// Loads the page again if the till cannot start. It imports nothing, so it runs whichever other file is missing or of another release.
// It never touches the journal.

{
  const FIRST_PAUSE_MS = 2000;
  const PAUSE_MAX_MS = 60_000;

  const isBlank = () => !document.body?.childElementCount;
  let isDue = false;

  const recover = async () => {
    const workers = navigator.serviceWorker;
    workers?.controller?.postMessage("repair");
    const registration = await workers?.getRegistration().catch(() => null);
    registration?.update().catch(() => {});
    const failures = Number(sessionStorage.getItem("failedStarts"));
    sessionStorage.setItem("failedStarts", String(failures + 1));
    await new Promise((resolve) => setTimeout(resolve, Math.min(FIRST_PAUSE_MS * 2 ** failures, PAUSE_MAX_MS)));
    if (!isBlank()) return;
    // The browser's own error page would not try again.
    const canLoad = workers?.controller || (await fetch("/", { method: "HEAD" }).catch(() => null))?.ok;
    if (canLoad) location.reload();
    else recover();
  };

  const failed = () => {
    if (isDue || !isBlank()) return;
    isDue = true;
    recover();
  };

  // The error of a script that cannot be fetched does not bubble.
  addEventListener("error", failed, true);
  addEventListener("unhandledrejection", failed);
  addEventListener("pagehide", () => isBlank() || sessionStorage.removeItem("failedStarts"));
}
