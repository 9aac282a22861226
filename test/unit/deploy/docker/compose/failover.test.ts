// The top-level x-tsswarm.failover: its forms, merging, printing and errors.

import assert from "node:assert/strict";
import { test } from "node:test";
import { printProject } from "../../../../../deploy/docker/compose/print.ts";
import { type Texts, projectOf, shop, web } from "./support/project.ts";

const setting = (value: string): string => `x-tsswarm: { failover: ${value} }\n`;
const ON = setting("{ max-loss: 30s }");

function lossOf(texts: Texts, isUp: boolean): number | undefined {
  const paths = typeof texts === "string" ? {} : { paths: Object.keys(texts) };
  return shop(texts, { isUp, env: { LOSS: "2m" }, ...paths }).spec.services[0]?.spec?.failover?.maxLossMs;
}

test("a later file sets, changes or ends the setting, under both sets of rules", () => {
  for (const isUp of [true, false]) {
    const merged = (base: string, over: string) => lossOf({ "a.yml": web() + base, "b.yml": web() + over }, isUp);
    assert.equal(lossOf(web(), isUp), undefined);
    assert.equal(lossOf(web() + setting('{ max-loss: "${LOSS}" }'), isUp), 120_000);
    assert.equal(merged("", ON), 30_000);
    assert.equal(merged(ON, "x-tsswarm: { protected: true }"), 30_000);
    assert.equal(merged(ON, setting("{ max-loss: 15s }")), 15_000);
    assert.equal(merged(ON, setting("false")), undefined);
    assert.equal(merged(setting("false"), ON), 30_000);
    assert.equal(merged(ON, setting("!reset null")), undefined);
    assert.equal(lossOf(printProject(projectOf(web() + ON, { isUp })), isUp), 30_000);
  }
});

test("bad input gets an error with its line and the fix", () => {
  const cases: readonly (readonly [string, RegExp])[] = [
    ...["true", "30", "30s", "{}", "null"].map(
      (value) => [web() + setting(value), /:4: x-tsswarm.failover must say .*"failover: \{max-loss: 30s\}"/] as const,
    ),
    [web() + setting("{ max_loss: 30s }"), /max_loss is not allowed: the only key is max-loss/],
    [web() + setting("{ max-loss: 30 }"), /max-loss .*such as 10s/],
    [web() + setting("{ max-loss: 5s }"), /:4: .*invalid maximum loss 5s: it must be a duration from 15s/],
    [web(ON.trim()), /services.web.x-tsswarm.failover applies to the whole stack: move it to the top level/],
    [`${web()}volumes: { data: { ${ON.trim()} } }`, /applies to the whole stack/],
    [`${web()}failover: { max-loss: 30s }`, /applies to the whole stack/],
  ];
  for (const [text, message] of cases) assert.throws(() => shop(text), message);
  const included = { "compose.yml": "include: [part.yml]", "part.yml": web() + ON };
  assert.throws(() => shop(included, { isUp: true, paths: ["compose.yml"] }), /move it from this included file/);
});
