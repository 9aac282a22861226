// Checks that replaying recordings can fail: each kind of wrong response is detected, and no exception hides it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { differences } from "../../../../cluster/replay/compare.ts";
import { isWanted } from "../../../../cluster/replay/expected-differences.ts";
import type { LiveAnswer } from "../../../../cluster/replay/wire.ts";

const BODY = { ExitCode: 3, Created: "2026-01-02T03:04:05Z", Mounts: [{ RW: true }] };
const HEADERS = { "content-type": "application/json" };
const REQUEST = { rec: "inspect", n: 0, req: "GET /v1.50/containers/a/json", reqHeaders: {}, reqBody: "" };
const EXCHANGE = { ...REQUEST, status: 200, resHeaders: HEADERS, resBody: JSON.stringify(BODY) };

function found(fields: object, other: Partial<LiveAnswer> = {}): string {
  const bytes = (): Buffer => Buffer.from(JSON.stringify({ ...BODY, ...fields }));
  const ours = {
    status: 200,
    headers: HEADERS,
    bytes,
    closed: Promise.resolve(),
    isWhole: () => true,
    close: () => undefined,
  };
  return differences(EXCHANGE, { ...ours, ...other }, (one) => isWanted(EXCHANGE, one)).join();
}

test("an extra field is not a difference, but a missing one or another type, status, header or exit code is", () => {
  assert.equal(found({ More: 1 }), "");
  assert.match(found({ Mounts: [{}] }), /RW: absent/);
  assert.match(found({ Mounts: [] }), /no item/);
  assert.match(found({ Created: "today" }), /string, not time/);
  assert.match(found({ ExitCode: 0 }), /0, not 3/);
  assert.match(found({}, { status: 201 }), /status 201/);
  assert.match(found({}, { headers: {} }), /header content-type/);
  assert.match(found({}, { isWhole: () => false }), /does not end/);
});
