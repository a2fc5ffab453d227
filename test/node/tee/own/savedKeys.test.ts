import { statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pino } from "pino";
import { expect, onTestFinished, test } from "vitest";
import { openEnclave } from "../../../../node/src/tee/own/enclave.ts";
import { readSavedKeys, writeSavedKeys } from "../../../../node/src/tee/own/savedKeys.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { startSimulator } from "../../../support/simulator.ts";

const log = pino({ level: "silent" });
const walletSecret = "5e".repeat(32);

async function startAgents(rootEpoch: number): Promise<readonly string[]> {
  const simulator = await startSimulator({ instances: 2, args: ["--root-epoch", `${rootEpoch}`] });
  onTestFinished(simulator.stop);
  return simulator.sockets;
}

test("a saved wallet survives a rotation, but only for the same instance and wallet secret", async () => {
  const [[first], [rotated, otherInstance]] = await Promise.all([startAgents(0), startAgents(1)]);
  const before = await openEnclave({ endpoint: first, walletSecret, log });
  const file = join(temporaryFolder(), "wallet.keys");
  await writeSavedKeys(file, { format: 1, wallet: before.exportWallet(), secrets: {} });
  expect(statSync(file).mode & 0o077).toBe(0);

  const options = {
    endpoint: rotated,
    walletSecret,
    savedWallet: readSavedKeys(file)?.wallet,
    log,
  };
  const after = await openEnclave(options);
  const { instanceId, keyProof, kmsRoot, wallet } = before;
  expect(after).toMatchObject({
    instanceId,
    keyProof,
    kmsRoot,
    wallet: { address: wallet.address },
  });
  expect(after.agentKmsRoot).not.toBe(kmsRoot);
  for (const change of [{ endpoint: otherInstance }, { walletSecret: "6f".repeat(32) }])
    expect((await openEnclave({ ...options, ...change })).kmsRoot).toBe(after.agentKmsRoot);
});

test("saved keys of format 1 are read, and a damaged file is refused without being quoted", () => {
  const file = join(temporaryFolder(), "wallet.keys");
  expect(readSavedKeys(file)).toBeNull();
  const [address, key, signature] = ["0a".repeat(20), "1b".repeat(32), "2c".repeat(65)];
  const text = `{"format":1,"wallet":{"appId":"${address}","path":"p","key":"${key}","signatureChain":["${signature}","${signature}"]},"secrets":{"0x${address}":{"snapshot/seal":"${key}"}}}`;
  writeFileSync(file, text);
  expect(readSavedKeys(file)).toEqual(JSON.parse(text));
  writeFileSync(file, text.slice(0, -3));
  expect(() => readSavedKeys(file)).toThrow(
    /^expected saved keys in format 1, as UTF-8; restore[^{]*$/,
  );
});
