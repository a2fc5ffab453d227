import { expect, test } from "vitest";
import {
  publishedUrl,
  requireNotMemberPort,
} from "../../../../node/src/optional/deployments/urls.ts";

const instance = "7d88cc154ffc1effb0e2fcd8fc777650b66255d0";

test.each([
  ["http://127.0.0.1:8081", "http://127.0.0.1:32768"],
  ["https://[::1]:8081/", "http://[::1]:32768"],
  ["https://node.example", "http://node.example:32768"],
  [`https://${instance}-8080s.gateway.example`, `https://${instance}-32768.gateway.example`],
  [
    `https://${instance}-8080.gateway.example:8443`,
    `https://${instance}-32768.gateway.example:8443`,
  ],
  [`https://${instance}.gateway.example`, `https://${instance}-32768.gateway.example`],
])("a port published by the member at %s has the URL %s", (endpoint, url) => {
  expect(publishedUrl(endpoint, 32_768)).toBe(url);
});

test("a port that a member on the same machine uses for clients or peers cannot be published", () => {
  const addresses = ["127.0.0.1:8081", "127.0.0.1:8082", "127.0.0.1:8281", "node.example:8083"];
  const publish = (...ports: number[]) =>
    requireNotMemberPort("http://127.0.0.1:8081", ports, addresses);
  expect(() => publish(8080, 8082)).toThrow("port 8082 is a member's own");
  expect(() => publish(8281)).toThrow("port 8281 is a member's own");
  expect(() => publish(8083)).not.toThrow();
});
