/** The services that the manual prints. */
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import { inMemory } from "../../../node/src/testing/inMemory.ts";
import { temporaryFolder } from "../../support/folders.ts";

function readExample(page: string, file: string): string {
  const text = readFileSync(`docs/build/${page}.md`, "utf8");
  return RegExp(`\`${file}\`:\n\n\`\`\`ts\n(.*?)\`\`\``, "s").exec(text)?.[1] ?? "";
}

test("the timer of `trials` ends a trial after a minute, and starts the effect", async () => {
  const file = join(temporaryFolder(), "trials.mts");
  const framework = resolve("node/src/framework/service.ts");
  writeFileSync(
    file,
    readExample("effects-and-events", "trials.ts").replace("dstack-cluster/service", framework),
  );
  const cluster = inMemory([(await import(file)).default], 0);
  const body = { hook: "https://hooks.example/ended" };
  const started = cluster.call("POST /trials/:name", { params: { name: "ada" }, body });
  expect(started.body).toMatchObject({ endsMs: 60_000 });
  await cluster.advance(60_000);
  expect(cluster.effects()).toMatchObject([{ name: "tell", input: { name: "ada", ...body } }]);
});

test("`toggles` equals the built-in flags service except for its name and its guard", () => {
  const [, ...lines] = readFileSync("node/src/services/flags/index.ts", "utf8").split("\n");
  const renamed = readExample("service-api", "toggles.ts")
    .replace("dstack-cluster/service", "../../framework/service.ts")
    .replaceAll("toggle", "flag");
  expect(renamed).toBe(lines.join("\n").replace(", { guarded: false }", ""));
});
