// States what the end of an upgrade may change in a service: its version index, and the settings that record the old
// behavior. `service inspect` shows only the index.

import assert from "node:assert/strict";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import type { TestLab } from "../../cluster/support/test-lab.ts";
import { untilPasses } from "../../support/time/until-passes.ts";

const INDEX = /(?<="Version": \{\s+"Index": )\d+/g;

/** Compares two outputs of `service inspect`. Each service's index has risen, and everything else is identical. */
export function assertOnlyIndexesRose(after: string, before: string, message = "after the migration"): void {
  assert.equal(after.replace(INDEX, "0"), before.replace(INDEX, "0"), message);
  const [old, now] = [before.match(INDEX) ?? [], after.match(INDEX) ?? []];
  assert.ok(old.length > 0, message);
  for (const [at, index] of old.entries()) assert.ok(Number(now[at]) > Number(index), `${message}: index ${index}`);
}

/** Waits until the services keep their access to metadata services, and their ports stay open despite a firewall. */
export function untilOldBehaviorIsRecorded(lab: TestLab, names: readonly string[]): Promise<NormalizedService[]> {
  return lab.until((view) => {
    const recorded = names
      .flatMap((name) => view.service(name) ?? [])
      .filter(({ inheritsMetadata, spec }) => inheritsMetadata && spec.endpoint.ports.every((port) => port.keptOpen));
    return recorded.length === names.length ? recorded : undefined;
  });
}

/** Also checks that `doctor --cluster` lists those settings. */
export async function untilOldBehaviorIsListed(lab: TestLab, names: readonly string[]): Promise<void> {
  const services = await untilOldBehaviorIsRecorded(lab, names);
  await untilPasses(async () => {
    const { stdout } = await lab.tsswarm(lab.entryNode, ["doctor", "--cluster", "--format", "json"]);
    const ids = new Set((JSON.parse(stdout) as { id: string }[]).map(({ id }) => id));
    assert.ok(ids.has("metadata-not-blocked"), stdout);
    for (const { spec } of services)
      assert.equal(ids.has(`port-bypasses-firewall/${spec.name}`), spec.endpoint.ports.length > 0, spec.name);
  });
}
