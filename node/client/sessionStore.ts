/** Keeps a page's session in `localStorage`, which all tabs of the site share. */
import { decodeSession, sessionMs } from "../src/sealed/session.ts";

export type SessionStore = {
  /** @returns undefined if there is no session, or if it has expired */
  read(): string | undefined;
  write(token: string | undefined): void;
  /** Calls the listener after each write, also in another tab, until the signal aborts. */
  onChange(listener: () => void, signal: AbortSignal): void;
};

export function createSessionStore(key: string): SessionStore {
  const storage = openStorage();
  const ownWrites = new EventTarget();
  return {
    read() {
      const [, savedMs, token = ""] = /^(\d+) (.*)/.exec(storage.getItem(key) ?? "") ?? [];
      // The age is measured on the device's clock alone, which may differ from the cluster's.
      const isFresh = Date.now() < Number(savedMs) + sessionMs;
      return isFresh && decodeSession(token) !== null ? token : undefined;
    },
    write(token) {
      storage.setItem(key, token === undefined ? "" : `${Date.now()} ${token}`);
      ownWrites.dispatchEvent(new Event("storage"));
    },
    onChange(listener, signal) {
      ownWrites.addEventListener("storage", listener, { signal });
      (globalThis as Partial<EventTarget>).addEventListener?.("storage", listener, { signal });
    },
  };
}

/** A worker has no storage, and a browser that blocks cookies throws. The session then lasts as long as the page. */
function openStorage(): Pick<Storage, "getItem" | "setItem"> {
  try {
    localStorage.getItem("");
    return localStorage;
  } catch {
    const items = new Map<string, string>();
    return {
      getItem: (key) => items.get(key) ?? null,
      setItem: (key, text) => items.set(key, text),
    };
  }
}
