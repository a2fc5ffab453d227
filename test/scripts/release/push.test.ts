/** `release --push`, with the container engine and skopeo replaced. */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { beforeEach, expect, test, vi } from "vitest";
import { buildImages } from "../../../scripts/release/image.ts";
import { findPullProblem } from "../../../scripts/release/registry.ts";
import { run } from "../../../scripts/release/tools.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { runCommand } from "../run.ts";
import { digest } from "./samples.ts";

vi.mock("../../../scripts/release/image.ts", { spy: true });
vi.mock("../../../scripts/release/tools.ts", () => ({ run: vi.fn() }));
vi.mock("../../../scripts/release/registry.ts", () => ({ findPullProblem: vi.fn() }));
const tools = await vi.importActual<{ readonly run: typeof run }>(
  "../../../scripts/release/tools.ts",
);

let record: string;
let copies: (readonly string[])[];
/** The first argument of the call of skopeo that fails. */
let failing: string | null;

beforeEach(() => {
  [record, copies, failing] = [join(temporaryFolder(), "releases.json"), [], null];
  const image = { digest, imageId: digest };
  vi.mocked(buildImages).mockReset().mockResolvedValue({ node: image, connect: image });
  vi.mocked(findPullProblem).mockResolvedValue(null);
  vi.mocked(run).mockImplementation(async (program, args, options) => {
    if (program !== "skopeo") return await tools.run(program, args, options);
    if (args[0] === failing) throw new Error("skopeo failed");
    if (args[0] === "copy") copies.push(args);
    return "";
  });
});

const release = (name = "registry.example/a") =>
  runCommand([
    "release",
    "--core",
    "--build",
    name,
    "--push",
    "--record",
    record,
    "--base",
    `node@${digest}`,
  ]);

test("both images are pushed with their digests, as often as it is asked, but never in place of recorded ones", async () => {
  expect(await release()).toMatchObject({ code: 0 });
  const [, node, connect] = vi.mocked(buildImages).mock.lastCall ?? [];
  const archives = [node?.archive, connect?.archive];
  expect(copies).toEqual(
    ["core", "core-connect"].map((suffix, index) => [
      ...["copy", "--preserve-digests", `oci-archive:${archives[index]}`],
      expect.stringMatching(`^docker://registry.example/a:[0-9.]+-${suffix}$`),
    ]),
  );
  expect(existsSync(dirname(archives[0] ?? ""))).toBe(false);
  expect((await release()).output).toContain("was already recorded");
  expect(await release("registry.example/b")).toMatchObject({ code: 1 });
  expect(copies).toHaveLength(4);
});

test("nothing is built without skopeo, and nothing is recorded after a failed push", async () => {
  failing = "--version";
  expect((await release()).complaint).toContain("--push needs it");
  expect(buildImages).not.toHaveBeenCalled();
  failing = "copy";
  expect(await release()).toMatchObject({ code: 1 });
  expect(existsSync(record)).toBe(false);
});

test("an image that is still private after its push is recorded with a warning", async () => {
  vi.mocked(findPullProblem).mockResolvedValue({ reason: "it is private", isCertain: true });
  expect(await release()).toMatchObject({
    code: 0,
    complaint: expect.stringMatching(/warning: no CVM can pull .* it is private/),
  });
});
