import { expect, onTestFinished, test, vi } from "vitest";
import { post } from "../../../scripts/target/post.ts";
import { serveHttp } from "../../support/servers.ts";

test("a member that accepts the connection and never answers is named in the error", async () => {
  const late = new AbortController();
  const timeout = vi.spyOn(AbortSignal, "timeout").mockReturnValue(late.signal);
  onTestFinished(() => timeout.mockRestore());
  const member = await serveHttp(() => late.abort());
  await expect(post(new URL("/login", member), {}, null)).rejects.toThrow(
    `${member}: no answer in`,
  );
});
