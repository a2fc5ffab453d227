import { expect, test, vi } from "vitest";
import { openTextSigner } from "../../../../scripts/deploy/transactions/signer.ts";
import { askSecret } from "../../../../scripts/lib/askSecret.ts";
import { importKeystore } from "../../../cluster/deployment/operator.ts";
import { temporaryFolder } from "../../../support/folders.ts";

vi.mock("../../../../scripts/lib/askSecret.ts", () => ({ askSecret: vi.fn(async () => "secret") }));

async function createOptions() {
  const [, keystore = ""] = (await importKeystore(temporaryFolder())).options;
  return { keystore, ledger: false, trezor: false, calldata: false };
}

test("a process asks for a keystore's password once, however often it signs", async () => {
  const options = await createOptions();
  for (const text of ["one", "two"]) {
    const signer = await openTextSigner(options, null);
    expect(await signer?.sign(text)).toMatch(/^0x[0-9a-f]{130}$/);
  }
  expect(askSecret).toHaveBeenCalledOnce();
});

test("a password in place of its file's path is not repeated", async () => {
  const options = { ...(await createOptions()), passwordFile: "sesame" };
  await expect(openTextSigner(options, null)).rejects.toThrow(/^(?!.*sesame).*no such file/);
});
