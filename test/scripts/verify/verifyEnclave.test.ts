import { expect, test, vi } from "vitest";
import { UnavailableError } from "../../../scripts/clusterAccess/request.ts";
import { appraise } from "../../../scripts/verify/evidence.ts";
import { asUnjudged, failed } from "../../../scripts/verify/finding.ts";
import { verifyEnclave } from "../../../scripts/verify/verifyEnclave.ts";

vi.mock("../../../scripts/verify/evidence.ts", () => ({ appraise: vi.fn() }));
vi.mock("../../../scripts/clusterAccess/request.ts", async (importOriginal) => ({
  ...(await importOriginal<object>()),
  get: async () => ({
    status: 200,
    text: JSON.stringify({ wallet: "0xab", tlsKey: "75", eventLog: "" }),
    peer: { key: "75" },
  }),
}));

const mismatch = { expected: "one", actual: "none" };
const noCollateral = asUnjudged("collateral", failed("chain of trust", "collateral", mismatch));

test.for([
  { findings: [noCollateral], mayPass: true },
  { findings: [noCollateral, failed("measurements", "compose hash", mismatch)], mayPass: false },
])("logs waits for a member only if evidence is merely missing: $mayPass", async (each) => {
  vi.mocked(appraise).mockResolvedValue({ findings: each.findings, proof: null, ownRoot: null });
  const contract = { read: async () => ({ block: { timestampMs: 0 } }) };
  const sources = { options: {}, trust: {}, contract } as Parameters<typeof verifyEnclave>[1];
  const verifying = verifyEnclave({ url: "https://127.0.0.1:1", instanceId: "" }, sources);
  await expect(verifying).rejects.toThrow("the password was not sent");
  expect(await verifying.catch((error) => error instanceof UnavailableError)).toBe(each.mayPass);
});
