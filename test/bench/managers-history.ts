// What history costs writers: the same three daemons create services with recording on and off in turns. Times are added up, so
// that the turns count in which a segment begins.

import type { Bench, BenchRow } from "./main.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { ratioOf, rounded } from "./support/figures.ts";
import { ManagerGroup } from "./support/manager-group.ts";

const WRITES_A_TURN = 200;
const LOADS = [
  { atATime: 1, turns: 30 },
  { atATime: 8, turns: 80 },
];
const WARM_UP = 4_000;

export const bench: Bench = async (signal) => {
  const before = process.env["NODE_OPTIONS"] ?? "";
  process.env["NODE_OPTIONS"] = `${before} --import=${import.meta.resolve("./support/history-switch.mjs")}`;
  try {
    return await BenchLab.with({ name: "his", managers: 3, workers: 0 }, (lab) => measure(lab, signal), signal);
  } finally {
    process.env["NODE_OPTIONS"] = before;
  }
};

async function measure(lab: BenchLab, signal: AbortSignal): Promise<readonly BenchRow[]> {
  const group = new ManagerGroup(lab);
  try {
    const { leader } = await group.settled(signal);
    await group.createsPerSecond(leader, { count: WARM_UP, atATime: 8 }, signal);
    const rows: BenchRow[] = [];
    for (const { atATime, turns } of LOADS) {
      const secondsAWrite = { on: 0, off: 0 };
      for (let turn = 0; turn < turns; turn++) {
        for (const history of ["on", "off"] as const) {
          secondsAWrite[history] +=
            1 / (await group.createsPerSecond(leader, { count: WRITES_A_TURN, atATime }, signal));
          for (const { name } of lab.lab.nodes) process.kill(lab.pidOf(name), "SIGUSR2");
        }
      }
      const rates = { ours: rounded(turns / secondsAWrite.on), peer: rounded(turns / secondsAWrite.off) };
      const what = `service create with history, ${atATime} at a time`;
      rows.push({ what, unit: "/s", ...rates, peer_name: "without history", ratio: ratioOf(rates), runs: turns });
    }
    return rows;
  } finally {
    group.close();
  }
}
