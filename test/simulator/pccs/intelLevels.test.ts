import { verify, X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import { intelRoot } from "../../../node/src/tee/quote/intelRoot.ts";
import { intelLevels } from "../../../simulator/src/pccs/intelLevels.ts";
import { tcbInfoText } from "../../../simulator/src/pccs/tcbInfo.ts";

/** "Intel SGX TCB Signing", as Intel's service sends it with each document. */
const signer = new X509Certificate(`-----BEGIN CERTIFICATE-----
MIICjTCCAjKgAwIBAgIUfjiC1ftVKUpASY5FhAPpFJG99FUwCgYIKoZIzj0EAwIw
aDEaMBgGA1UEAwwRSW50ZWwgU0dYIFJvb3QgQ0ExGjAYBgNVBAoMEUludGVsIENv
cnBvcmF0aW9uMRQwEgYDVQQHDAtTYW50YSBDbGFyYTELMAkGA1UECAwCQ0ExCzAJ
BgNVBAYTAlVTMB4XDTI1MDUwNjA5MjUwMFoXDTMyMDUwNjA5MjUwMFowbDEeMBwG
A1UEAwwVSW50ZWwgU0dYIFRDQiBTaWduaW5nMRowGAYDVQQKDBFJbnRlbCBDb3Jw
b3JhdGlvbjEUMBIGA1UEBwwLU2FudGEgQ2xhcmExCzAJBgNVBAgMAkNBMQswCQYD
VQQGEwJVUzBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABENFG8xzydWRfK92bmGv
P+mAh91PEyV7Jh6FGJd5ndE9aBH7R3E4A7ubrlh/zN3C4xvpoouGlirMba+W2lju
ypajgbUwgbIwHwYDVR0jBBgwFoAUImUM1lqdNInzg7SVUr9QGzknBqwwUgYDVR0f
BEswSTBHoEWgQ4ZBaHR0cHM6Ly9jZXJ0aWZpY2F0ZXMudHJ1c3RlZHNlcnZpY2Vz
LmludGVsLmNvbS9JbnRlbFNHWFJvb3RDQS5kZXIwHQYDVR0OBBYEFH44gtX7VSlK
QEmORYQD6RSRvfRVMA4GA1UdDwEB/wQEAwIGwDAMBgNVHRMBAf8EAjAAMAoGCCqG
SM49BAMCA0kAMEYCIQDdmmRuAo3qCO8TC1IoJMITAoOEw4dlgEBHzSz1TuMSTAIh
AKVTqOkt59+co0O3m3hC+v5Fb00FjYWcgeu3EijOULo5
-----END CERTIFICATE-----`);

test.each([
  [
    "00806F050000",
    "2982cdbaff03eccf79af180eb35a04fe8b7afd23b6ac564bdb1ce186831831235b26549e062a727cd647252ce21af28a603a8e494dccc4073c360389bd8864a0",
  ],
  [
    "20A06F000000",
    "dff1380a12d533bff4ad7f69fd0355ad97ff034b42c8269e26e40e3d585dffff3e55bf21f8cda481d3c163fafcd4eab11c8818ba6aa7553ba6866bce06b56a95",
  ],
  [
    "90C06F000000",
    "e1bed059301e50a4c92a0657fc8733ad8cc7632da47bf7cc1cc2fd8646e271e1f5641af2280397ce9af1f78a6e7e3ef0782f004874154d5afe4526929973ad17",
  ],
  [
    "B0C06F000000",
    "9d8e6036083b2833a51fde031ba908b056c752af42bb65506f48d72f96ff2b5693ee31ebe93cfde9777de6e4b96b119e5a1c6fd40fc42f16641cf37fa2d583b7",
  ],
] as const)(
  "the TCB info built from the levels of %s matches Intel's signature",
  (fmspc, signature) => {
    expect(signer.verify(new X509Certificate(intelRoot).publicKey)).toBe(true);
    const model = { fmspc: fmspc.toLowerCase(), pceId: "0000" };
    const text = Buffer.from(tcbInfoText(model, intelLevels[fmspc]));
    const key = { key: signer.publicKey, dsaEncoding: "ieee-p1363" as const };
    expect(verify("sha256", text, key, Buffer.from(signature, "hex"))).toBe(true);
  },
);
