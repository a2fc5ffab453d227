import { randomBytes } from "node:crypto";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { brotliDecompressSync } from "node:zlib";
import { expect, onTestFinished, test, vi } from "vitest";
import { temporaryFolder } from "../../../../support/folders.ts";
import { readWeb } from "./read.ts";

function createFolder(files: Readonly<Record<string, string | Buffer>>): string {
  const folder = temporaryFolder();
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), content, { mode: name.endsWith(".sh") ? 0o755 : 0o644 });
  }
  return folder;
}

function bind(source: string, target = "/app", isReadOnly = true) {
  return { type: "bind", source, target, read_only: isReadOnly, bind: { create_host_path: true } };
}

test("a read-only folder travels with its files, their bytes and whether they are executable", async () => {
  const bytes = randomBytes(100);
  const folder = createFolder({ "a.conf": "\uFEFFa $b\r\n", "bin/run.sh": "exit", logo: bytes });
  const { files = [] } = (await readWeb({ volumes: [bind(folder, "/app/")] })).settings;
  expect(files).toEqual([
    { kind: "folder", path: "/app" },
    { kind: "file", path: "/app/a.conf", content: "\uFEFFa $b\r\n" },
    { kind: "file", path: "/app/bin/run.sh", content: "exit", executable: true },
    { kind: "file", path: "/app/logo", content: expect.any(String), encoding: "brotli" },
  ]);
  const { content } = files[3] as { content: string };
  expect(brotliDecompressSync(Buffer.from(content, "base64"))).toEqual(bytes);
});

test("a mount inside a travelling folder hides what the folder has there", async () => {
  const folder = createFolder({ "app/a": "outer", "app/cache/old": "", inner: "inner" });
  const cache = { type: "volume", target: "/app/cache" };
  const volumes = [bind(join(folder, "inner"), "/app/a"), cache, bind(join(folder, "app"))];
  expect((await readWeb({ volumes })).settings).toMatchObject({
    files: [{ path: "/app" }, { path: "/app/a", content: "inner" }],
    volumes: [{ name: expect.stringMatching(/^unnamed-/), path: "/app/cache" }],
  });
});

test("a named volume keeps the name that it has in the file, and can be read-only", async () => {
  const volumes = [{ type: "volume", source: "data", target: "/data", read_only: true }];
  const { settings } = await readWeb({ volumes }, { volumes: { data: { name: "shop_data" } } });
  expect(settings.volumes).toEqual([{ name: "data", path: "/data", readOnly: true }]);
});

test("a single file without :ro travels too, and a note says that it is read-only", async () => {
  const file = join(createFolder({ a: "1" }), "a");
  expect(await readWeb({ volumes: [bind(file, "/a", false)] })).toMatchObject({
    settings: { files: [{ path: "/a", content: "1" }] },
    notes: ["/a is a read-only copy, although its mount has no :ro"],
  });
});

test("secrets, and mounted private keys, are never among the public settings", async () => {
  const key = "-----BEGIN PRIVATE KEY-----\nhunter2";
  const folder = createFolder({ password: "hunter2", "tls/key.pem": key });
  vi.stubEnv("API_TOKEN", "hunter2");
  onTestFinished(() => void vi.unstubAllEnvs());
  const { settings, secretFiles } = await readWeb(
    {
      secrets: [{ source: "password" }, { source: "token", target: "api" }],
      volumes: [bind(join(folder, "tls"), "/tls")],
    },
    {
      secrets: {
        password: { file: join(folder, "password") },
        token: { environment: "API_TOKEN" },
      },
    },
  );
  expect(secretFiles).toEqual({
    "/run/secrets/password": btoa("hunter2"),
    "/run/secrets/api": btoa("hunter2"),
    "/tls/key.pem": btoa(key),
  });
  expect(JSON.stringify(settings)).not.toMatch(new RegExp(`hunter2|${btoa("hunter2")}`));
});

test("a config has Compose's default path, and its mode decides whether it is executable", async () => {
  const service = { configs: [{ source: "start", mode: 0o755 }] };
  const { settings } = await readWeb(service, { configs: { start: { content: "echo $$A" } } });
  expect(settings.files).toEqual([
    { kind: "file", path: "/start", content: "echo $A", executable: true },
  ]);
});

test("a mount that cannot travel is refused with its cause", async () => {
  const folder = createFolder({ "linked/a": "", outside: "", large: randomBytes(110_000) });
  symlinkSync("../outside", join(folder, "linked/link"));
  const refusals = [
    [bind(folder, "/a", false), /is a writable folder of this machine.*Add :ro.*named volume/],
    [bind(join(folder, "missing")), /missing does not exist/],
    [bind(join(folder, "linked")), /link is a link, but not to a file in/],
    [bind(join(folder, "large")), /bytes of JSON.*Copy large files into the image/],
    [bind("/var/run/docker.sock"), /needs privileges/],
    [bind("/var/run/dstack.sock"), /the member's own keys/],
  ] as const;
  for (const [mount, reason] of refusals) {
    await expect(readWeb({ volumes: [mount] })).rejects.toThrow(reason);
  }
});

test.each([
  ["prod.env", "/srv/settings"],
  ["production", "/srv/.env"],
  [".env", "/srv/settings"],
])(
  "a file of variables is sealed, whichever of its names says so: %s at %s",
  async (name, path) => {
    const folder = createFolder({ "prod.env": "A=hunter2", production: "A=hunter2" });
    symlinkSync("production", join(folder, ".env"));
    const { settings } = await readWeb({ volumes: [bind(join(folder, name), path)] });
    expect(settings.files).toMatchObject([{ kind: "secret", path }]);
    expect(JSON.stringify(settings)).not.toContain("hunter2");
  },
);

test("a config that is written into the Compose file is sealed if it is a file of variables", async () => {
  const { settings } = await readWeb(
    { configs: [{ source: "variables", target: "/srv/.env" }] },
    { configs: { variables: { content: "A=hunter2" } } },
  );
  expect(settings.files).toMatchObject([{ kind: "secret", path: "/srv/.env" }]);
});
