/** A user of the page that `new` creates, with a browser profile and an authenticator of their own. */
import type { Browser, Page } from "playwright-core";
import { expect } from "vitest";
import { patienceMs } from "../../support/patience.ts";

export type PageUser = AsyncDisposable & {
  readonly page: Page;
  /** The notes that this user has saved. */
  readonly notes: string[];
  /** @returns null while the page is loading */
  read(selector: string): Promise<string | null>;
  signIn(button: "#join" | "#enter"): Promise<void>;
  save(text: string): Promise<void>;
  expectOwnNotes(): Promise<void>;
  /** The user's address, the session's signature, and the ids of the rows. */
  listSecrets(): Promise<readonly string[]>;
};

const patience = { timeout: patienceMs };
const listRowIds = `(async () => {
  const { openCluster } = await import("./dstack-cluster.js");
  const cluster = await openCluster(await (await fetch("cluster.json")).json());
  return Object.keys(await cluster.service().call("GET /notes"));
})()`;

export async function openPage(
  browser: Browser,
  url: string,
  { hasPrf = true } = {},
): Promise<PageUser> {
  const page = await browser.newPage();
  const devTools = await page.context().newCDPSession(page);
  await devTools.send("WebAuthn.enable");
  await devTools.send("WebAuthn.addVirtualAuthenticator", {
    options: {
      protocol: "ctap2",
      transport: "internal",
      hasResidentKey: true,
      hasUserVerification: true,
      isUserVerified: true,
      hasPrf,
    },
  });
  const notes: string[] = [];
  const read = (selector: string) => page.textContent(selector).catch(() => null);
  // With the other lines, a failure shows the page's error.
  const readAll = async () => ({
    user: await read("#user"),
    notice: await read("#notice"),
    list: await read("#list"),
  });
  const expectOwnNotes = () =>
    expect
      .poll(readAll, patience)
      .toEqual({ user: expect.any(String), notice: "", list: notes.join("\n") });
  await page.goto(url);
  await expect.poll(readAll, patience).toEqual({ user: "Not signed in", notice: "", list: "" });
  return {
    page,
    notes,
    read,
    expectOwnNotes,
    async signIn(button) {
      await page.click(button);
      await expect
        .poll(readAll, patience)
        .toMatchObject({ user: expect.stringMatching(/^0x/), notice: "" });
    },
    async save(text) {
      await page.fill("#text", text);
      await page.click("#save");
      notes.push(text);
      await expectOwnNotes();
    },
    async listSecrets() {
      const stored = await page.evaluate<string>("Object.values(localStorage).join(' ')");
      const session = stored.match(/(?<=0x)[0-9a-f]{40,}/g) ?? [];
      expect(session).toHaveLength(2);
      const ids = await page.evaluate<readonly string[]>(listRowIds);
      expect(ids).toHaveLength(notes.length);
      return [...session, ...ids];
    },
    [Symbol.asyncDispose]: () => page.close(),
  };
}
