import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  consoleFileResponse,
  consolePageResponse,
  wantsPage,
} from "../../../../node/src/http/routes/console.ts";
import type { LiveReport } from "../../../../node/src/runtime/api/liveReport.ts";
import { fixture } from "../fixture.ts";

const folder = join(import.meta.dirname, "../../../../node/src/console");
const names = globSync("*", { cwd: folder });

const renderPage = (...endpoints: readonly string[]) => {
  const members = endpoints.map((endpoint) => ({ endpoint }));
  const live = () => ({ members }) as unknown as LiveReport;
  return consolePageResponse({ service: fixture({ live }).service });
};
const connectSources = (response: ReturnType<typeof renderPage>) =>
  /connect-src ([^;]*)/.exec(response.headers["content-security-policy"] ?? "")?.[1];

test("browsers get the console page, and other clients get the list of routes", () => {
  expect(wantsPage("text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8")).toBe(true);
  expect(wantsPage("*/*")).toBe(false);
  expect(wantsPage("application/json")).toBe(false);
  expect(wantsPage()).toBe(false);
});

test("the console page may connect only to the members' origins, whatever their endpoints contain", () => {
  expect(connectSources(renderPage("https://a.example/x", "http://b.example:81"))).toBe(
    "'self' https://a.example wss://a.example http://b.example:81 ws://b.example:81",
  );
  const hostile = ["javascript:alert(1)", "https://c.example; script-src *", "no url", "data:,x"];
  expect(connectSources(renderPage(...hostile))).toBe("'self'");
});

test("the option that selects a local cluster reaches the page as text", () => {
  const localCluster = `--data-dir '/a"><b>$&'`;
  expect(consolePageResponse({ ...fixture(), localCluster }).body).toContain(
    '<body data-local-cluster="--data-dir &#39;/a&quot;&gt;&lt;b&gt;$&amp;&#39;">',
  );
});

test("every file of the console is served, and loads only other files of the console", () => {
  for (const name of names) {
    const text = readFileSync(join(folder, name), "utf8");
    expect(consoleFileResponse(name).body).toBe(text);
    const loaded = text.matchAll(/(?:from "\.\/|(?:href|src)="console\/)([\w.]+)"/g);
    expect(names).toEqual(expect.arrayContaining([...loaded].map(([, file]) => file)));
  }
});

test("files outside the console's list are not served", () => {
  for (const name of ["../main.ts", "toString", ""]) {
    expect(() => consoleFileResponse(name)).toThrow("the console has no file");
  }
});
