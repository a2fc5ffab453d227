/**
 * A program that was written for the last release can send the same requests to today's code, and finds the same fields in
 * the responses. The recording in `../http/released/` is from a real cluster of that release (see `record.ts`).
 */
import { expect, test } from "vitest";
import { lastRelease } from "../../support/lastRelease.ts";
import { createMember } from "../http/released/member.ts";
import { readRecording } from "../http/released/recording.ts";
import { runScenario, uncompared } from "../http/released/scenario.ts";
import { findSchemaChanges, readSchemas } from "../http/released/schemas.ts";
import { findShapeChanges } from "../http/released/shape.ts";

/** Each of these needs its upgrade step in CHANGELOG.md. */
const brokenRequests = [
  "POST /@cluster/restore: is missing",
  "POST /@cluster/restore/records: is missing",
];

/**
 * Fields that only a running node has: its server adds `instance` to a problem, its runtime describes the content of
 * log entries, and `reasons` explains the parts of a report that happen to be null.
 */
const runtimeFieldPattern = /response(\.instance |\.entries\[\]\.content\.|\.reasons\.)/;

const recording = readRecording(lastRelease.version);
const routes = Object.keys(recording.schemas);

test("routes accept the same requests, and keep their response schemas", async () => {
  const app = await createMember(recording);
  const current = readSchemas(await (await app.request("/openapi.json")).text());
  const changes = Object.entries(recording.schemas).flatMap(([route, released]) => {
    const schemas = current[route];
    const found = schemas === undefined ? ["is missing"] : findSchemaChanges(released, schemas);
    return found.map((change) => `${route}: ${change}`);
  });
  expect(changes).toEqual(brokenRequests);
});

test("responses have the same statuses, fields and types", async () => {
  const app = await createMember(recording);
  const current = await runScenario(app.request, recording.setup, routes);
  const changes = Object.entries(recording.observed).flatMap(([route, released]) => {
    const { statuses = [], shape = {} } = current[route] ?? {};
    const found =
      String(statuses) === String(released.statuses)
        ? findShapeChanges(released.shape, shape)
        : [`status was ${released.statuses}, is ${statuses}`];
    return found.map((change) => `${route}: ${change}`);
  });
  expect(changes.filter((change) => !runtimeFieldPattern.test(change))).toEqual([]);
});

test("each route has a successful response in the recording, or is listed as not compared", () => {
  const isRecorded = (route: string) =>
    recording.observed[route]?.statuses.some((status) => status < 300);
  expect(routes.filter((route) => !isRecorded(route) && !(route in uncompared))).toEqual([]);
});
