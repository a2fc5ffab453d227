/** Before you add a line to `openRoutes.txt`, check that what the route stores has a bound. */
import { expect, test } from "vitest";
import { services } from "../../../node/src/services/registry.ts";
import { basicServices, listOpenRoutes } from "../http/listOpenRoutes.ts";

test("the optional services add only the listed routes that can be called without a login", async () => {
  const basic = await listOpenRoutes(basicServices);
  const all = await listOpenRoutes(services);
  expect(all).toEqual(expect.arrayContaining([...basic]));
  const added = all.filter((route) => !basic.includes(route));
  await expect(`${added.join("\n")}\n`).toMatchFileSnapshot("openRoutes.txt");
});
