// The notes about services that expect to share a host.

import assert from "node:assert/strict";
import { test } from "node:test";
import { shop } from "../support/project.ts";

const PINNED = "deploy: { placement: { constraints: [node.hostname==n1] } }";

function notesOf(...services: readonly string[]): string {
  const text = services.map((keys, index) => `s${index}: { image: nginx, ${keys} }`).join(", ");
  return shop(`services: { ${text} }`, { isUp: true })
    .notes.filter((note) => note.includes("different nodes"))
    .join("\n");
}

for (const [first, second, problem] of [
  ['volumes: ["/srv/media/tv:/tv"]', 'volumes: ["/srv/media:/media:ro"]', "its own /srv/media/tv"],
  ['volumes: ["/var/run/docker.sock:/var/run/docker.sock:ro"]', "init: true", "docker.sock lists only"],
  ["network_mode: host", 'ports: ["127.0.0.1:5432:5432"]', "through 127.0.0.1"],
] as const)
  test(`up notes ${first}, unless the services run together`, () => {
    assert.match(notesOf(first, second), new RegExp(`services s0, s1 may run on different nodes, .*${problem}`));
    assert.equal(notesOf(`${first}, ${PINNED}`, `${second}, ${PINNED}`), "");
    assert.equal(notesOf(first, `${second}, volumes_from: [s0]`), "");
    assert.equal(notesOf(`${first}, deploy: { mode: global }`, second), "");
  });

test("separate, read-only and system paths get no note", () => {
  const common = '"/etc/localtime:/etc/localtime", "/srv/ca:/ca:ro"';
  assert.equal(notesOf(`volumes: ["/srv/a:/a", ${common}]`, `volumes: ["/srv/ab:/a", ${common}]`), "");
});
