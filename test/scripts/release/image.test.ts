import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { findBaseImage, pinBaseImage } from "../../../scripts/release/image.ts";
import { digest } from "./samples.ts";

test("the base image is the Dockerfile's default, and an image that is pinned by digest is left unchanged", async () => {
  expect(findBaseImage(`# x\nARG NODE_IMAGE=node:24-slim\nFROM \${NODE_IMAGE}\n`)).toBe(
    "node:24-slim",
  );
  expect(await pinBaseImage(`node:24@${digest}`)).toBe(`node:24@${digest}`);
});

test("a Dockerfile without NODE_IMAGE is refused", () => {
  expect(() => findBaseImage("FROM node:24")).toThrow(
    "the Dockerfile names no base image: expected ARG NODE_IMAGE=…",
  );
});

test.each(["compose/Dockerfile", "scripts/new/template/Dockerfile"])(
  "%s names exactly the Node.js that the tests run on",
  (file) => {
    const { devDependencies } = JSON.parse(readFileSync("package.json", "utf8"));
    expect(findBaseImage(readFileSync(file, "utf8"))).toBe(
      `node:${devDependencies.node}-trixie-slim`,
    );
  },
);
