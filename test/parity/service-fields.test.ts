// Every service setting gives the same stored spec through the CLI's flags, Docker's API and a stack file, and they reject the same
// bad values. The field table says which front ends have a setting.

import assert from "node:assert/strict";
import { test } from "node:test";
import { SECTIONS, type Sections } from "../../proto/fields/sections.ts";
import type { TypedRow } from "../../proto/fields/table.ts";
import { typeOf } from "../../proto/fields/values.ts";
import type { NormalizedServiceSpec } from "../../proto/model/objects.ts";
import { FRONT_ENDS, Rejected, ServiceCluster, combined, created } from "./support/service-front-ends.ts";
import { SAMPLES } from "./support/service-samples.ts";

const SHARED = (Object.entries(SECTIONS) as [string, Sections[keyof Sections]][])
  .flatMap(([name, section]) =>
    (Object.entries(section.rows) as [string, TypedRow | "nested"][]).flatMap(([key, row]) => {
      if (row === "nested") return [];
      const has = { cli: row.flag, api: row.outputOnly === true ? null : row.docker, stack: row.compose };
      const frontEnds = FRONT_ENDS.filter((frontEnd) => has[frontEnd] !== null);
      const valueOf = (spec: NormalizedServiceSpec): unknown => Reflect.get(section.get(spec) ?? section.empty, key);
      const hasLimits = "type" in row && (/integer|duration|ratio/.test(row.type) || "words" in typeOf(row));
      return [{ id: `${name}.${key}`, frontEnds, valueOf, hasLimits }];
    }),
  )
  .filter(({ frontEnds }) => frontEnds.length > 1);

test("every sample belongs to a row that several front ends have", () => {
  assert.deepEqual(
    Object.keys(SAMPLES).filter((id) => !SHARED.some((row) => row.id === id)),
    [],
  );
});

let bare: Promise<NormalizedServiceSpec> | undefined;

for (const { id, frontEnds, valueOf, hasLimits } of SHARED)
  test(`${id} is the same through ${frontEnds.join(", ")}`, async () => {
    const { bad, good, needs } = SAMPLES[id] ?? assert.fail(`add "${id}" to support/service-samples.ts`);
    assert.deepEqual(
      FRONT_ENDS.filter((frontEnd) => frontEnd in good),
      frontEnds,
    );
    assert.ok(bad !== undefined || !hasLimits, "the sample needs a bad value");
    const unchanged = needs === undefined ? await (bare ??= created("cli", {})) : await created("cli", needs);
    let expected: NormalizedServiceSpec | undefined;
    for (const frontEnd of frontEnds) {
      const cluster = await ServiceCluster.start();
      if (bad !== undefined)
        await assert.rejects(
          cluster.create(frontEnd, combined(needs ?? {}, bad)),
          Rejected,
          `${frontEnd} must reject it`,
        );
      const spec = await cluster.create(frontEnd, combined(needs ?? {}, good));
      assert.notDeepEqual(valueOf(spec), valueOf(unchanged), "the sample must change the field");
      assert.deepEqual(spec, (expected ??= spec), frontEnd);
      assert.doesNotMatch(cluster.warnings, /is ignored/, frontEnd);
    }
  });
