import { rmSync } from "node:fs";
import { expect, test } from "vitest";
import { findEtcdOnPath } from "../../../scripts/lab/bench/etcd.ts";
import { serviceLoadNames, serviceLoads } from "../../../scripts/lab/bench/service/loads.ts";
import type { ServiceFigures } from "../../../scripts/lab/bench/service/run.ts";
import { canFindSocketOwners } from "../../../scripts/local/network/socketOwner.ts";
import { runCliJson } from "../../support/commandLine.ts";

const { PATH: path } = process.env;

test.runIf(canFindSocketOwners && findEtcdOnPath(path) !== null)(
  "--service measures every load at both sizes, and writes and reads beside the baseline",
  async () => {
    const { file, service } = await runCliJson<{ file: string; service: ServiceFigures }>(
      "bench --service --vs-etcd --size 0.02 --growth 2 --rounds 1 --warm-up 1".split(" "),
      // On a busy machine, an election could fail all calls of such a short round.
      { SUSPECT_AFTER_MS: "5000" },
    );
    rmSync(file);

    expect(service.loads.map(({ load }) => load)).toEqual(serviceLoadNames);
    for (const { load, rounds } of service.loads) {
      const baseline = "hasBaseline" in serviceLoads[load] ? ["baseline"] : [];
      expect(Object.keys(rounds), load).toEqual([...baseline, "usual", "larger"]);
      for (const { perSecond, cpuMicros } of Object.values(rounds).flat())
        expect(Math.min(perSecond, cpuMicros.all), load).toBeGreaterThan(0);
    }
  },
  600_000,
);
