// Reasons between peers: the header, and the messages by which releases up to 0.3.0 do without it.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { HttpTransport } from "../../../../deploy/client/transport/http.ts";
import { unreachable } from "../../../../deploy/client/transport/remote/link.ts";
import { errorResponse } from "../../../../deploy/daemon/http/server/response.ts";
import { problemOf } from "../../../../deploy/dashboard/server/cluster/problem.ts";
import { leaderLostError, noLeaderError } from "../../../../manager/persistence/replication/no-leader.ts";
import { SwarmError, errorData, fromErrorData, preconditionError, rewrap } from "../../../../proto/base/errors.ts";
import { because } from "../../../../proto/base/reason.ts";
import { REASON_HEADER, reasonHeader, receivedReason } from "../../../../proto/rpc/reason-header.ts";
import { statusFromHeaders, statusOf } from "../../../../proto/rpc/status.ts";

const MISSING = "No such image: web";

function overGrpc(error: unknown, changed = {}): SwarmError | undefined {
  const { code, details, trailers } = statusOf(error);
  return statusFromHeaders({ ...trailers, "grpc-status": String(code), "grpc-message": details, ...changed }, "m1");
}

test("a reason survives rewrapping, a thread and two calls, and details stay on their node", () => {
  const reason = { code: "from-a-newer-release", fields: { name: "a&b=c? €\r\n" } };
  const first = new SwarmError("Internal", "a", { reason, details: { errno: "ENOSPC" } });
  const local = fromErrorData(structuredClone(errorData(rewrap(first, "b"))));
  assert.deepEqual(local.details, { errno: "ENOSPC" });
  assert.deepEqual(errorData(overGrpc(overGrpc(local))), { code: "Internal", message: "b", reason, details: {} });
});

test("long fields are left out, and a malformed header is ignored", () => {
  assert.equal(reasonHeader(because("exec-failed", { errno: "x".repeat(1_024) })), "exec-failed");
  for (const header of ["", "{}", "a, b", "?a=b", "a".repeat(1_025), ["a"]])
    assert.equal(receivedReason(header), undefined);
});

test("a message is no reason", () => {
  const error = new SwarmError("NotFound", MISSING);
  assert.equal(overGrpc(error)?.reason, undefined);
  assert.deepEqual(overGrpc(error, { [REASON_HEADER]: undefined })?.reason, undefined);
});

test("the HTTP API sends a reason beside Docker's body", async (t) => {
  const worker = errorResponse(preconditionError("x", because("worker-node")));
  assert.deepEqual([worker.status, worker.body], [503, '{"message":"x"}\n']);
  const missing = errorResponse(new SwarmError("NotFound", MISSING));
  const responses = [worker, missing, { ...missing, headers: {} }];
  const dir = mkdtempSync(join(tmpdir(), "reason-"));
  const server = createServer((_request, response) => {
    const { body, headers, status } = responses.shift() ?? assert.fail();
    response.writeHead(status, headers).end(body);
  });
  t.after(() => server.close(() => rmSync(dir, { recursive: true })));
  await once(server.listen(join(dir, "s")), "listening");
  for (const reason of [because("worker-node"), undefined, undefined])
    await assert.rejects(new HttpTransport(join(dir, "s"), t.signal).send("GET /info"), { reason });
});

test("the dashboard tells a lost quorum from an unreachable daemon", () => {
  const leaderless = overGrpc(noLeaderError({ diskFull: "x", members: () => [] }, String));
  for (const error of [leaderless, unreachable("m1", "x", leaderless), overGrpc(leaderLostError("x", undefined))])
    assert.equal(problemOf(error).state, "no-quorum");
  assert.equal(problemOf(unreachable("m1", "no leader")).state, "unreachable");
});
