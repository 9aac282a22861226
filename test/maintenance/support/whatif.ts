// Runs `tsswarm whatif` in a lab, cuts the nodes off, and compares the services' containers with the prediction.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { isDown } from "../../../proto/model/node.ts";
import { QUICK } from "../../cluster/support/restore-fixture.ts";
import type { TestLab } from "../../cluster/support/test-lab.ts";
import { eventually } from "../../cluster/support/timeouts.ts";

/** Time for a task to start that was predicted not to. */
const STEADY_MS = 4_000;

type Row = Readonly<
  Record<"Detail" | "Kind" | "Name" | "Outcome" | "Remedy" | `Tasks${"After" | "Before" | "Surviving"}`, string>
>;

/** "lost service db", sorted. */
export function outcomes(rows: readonly Row[]): readonly string[] {
  return rows.map(({ Kind, Name, Outcome }) => `${Outcome} ${Kind === Name ? Kind : `${Kind} ${Name}`}`).sort();
}

export class Outages {
  readonly #lab: TestLab;
  readonly #up: Set<string>;

  constructor(lab: TestLab) {
    this.#lab = lab;
    this.#up = new Set(lab.lab.nodes.map(({ name }) => name));
  }

  async start(service: string, tasks: number, words: string): Promise<void> {
    await this.#lab.create(service, ...QUICK, ...words.split(" "));
    await this.#lab.untilRunning(service, tasks);
  }

  async predict(down: string): Promise<readonly Row[]> {
    const { code, stderr, stdout } = await this.#lab.tsswarm(this.#lab.entryNode, [
      "whatif",
      "--down",
      down,
      "--format=json",
    ]);
    const rows = stdout
      .split("\n")
      .filter(Boolean)
      .map((line) => JSON.parse(line) as Row);
    assert.equal(code, Number(rows.some(({ Outcome }) => Outcome === "lost")), stderr);
    return rows;
  }

  /** `nodes` are those that `down` selects. Returns the prediction, whose other rows are the caller's to check. */
  async cut(down: string, nodes: readonly string[] = [down]): Promise<readonly Row[]> {
    const lab = this.#lab;
    const rows = await this.predict(down);
    const predicted = rows
      .filter(({ Kind }) => Kind === "service")
      .map((row) => `${row.Name} ${row.TasksBefore} ${row.TasksSurviving} ${row.TasksAfter}`)
      .sort();
    const before = await this.#containers();
    await Promise.all(nodes.map((node) => lab.cut(node, "both")));
    await Promise.all(nodes.map((node) => lab.powerOff(node)));
    for (const node of nodes) this.#up.delete(node);
    if (!outcomes(rows).includes("lost quorum"))
      await lab.until((view) => nodes.every((node) => isDown(view.node(node))) || undefined);
    let observed: readonly string[] = [];
    await eventually(
      async () => isDeepStrictEqual((observed = await this.#changes(before)), predicted) || undefined,
      () => `predicted ${predicted.join(", ")}, but observed ${observed.join(", ")}`,
      { boundMs: 45_000, stepMs: 1_000 },
    );
    await sleep(STEADY_MS);
    assert.deepEqual(await this.#changes(before), predicted);
    return rows;
  }

  /** For each service that lost a container: how many it had, kept and has. */
  async #changes(before: readonly string[]): Promise<readonly string[]> {
    const after = await this.#containers();
    return [...Map.groupBy(before, (name) => name.replace(/\..*/, ""))]
      .flatMap(([service, had]) => {
        const has = after.filter((name) => name.startsWith(`${service}.`));
        const kept = has.filter((name) => had.includes(name));
        return kept.length === had.length ? [] : `${service} ${had.length} ${kept.length} ${has.length}`;
      })
      .sort();
  }

  /** The nodes list their own containers, which needs no manager. */
  async #containers(): Promise<readonly string[]> {
    const lists = await Promise.all(
      [...this.#up].map((node) => this.#lab.tsswarm(node, ["ps", "--format={{.Names}}"])),
    );
    for (const { code, stderr } of lists) assert.equal(code, 0, stderr);
    return lists.flatMap(({ stdout }) => stdout.split("\n").filter(Boolean));
  }
}
