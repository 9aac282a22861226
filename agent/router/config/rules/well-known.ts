// The health URL and the cluster's ACME challenges. Other tokens are routed like any path.

import { HEALTH_KEYS, mapFile } from "../maps.ts";
import { respond } from "./respond.ts";

export const HEALTH_PATH = "/.well-known/tsswarm/health";
const CHALLENGE_PATH = "/[.]well-known/acme-challenge/";
const STATE = `map_str(${mapFile("state")})`;

export const WELL_KNOWN: readonly string[] = [
  `acl health path ${HEALTH_PATH}`,
  `${respond(503, "draining")} if health { str(draining),${STATE} -m found }`,
  `${respond(503, "cut off from the cluster")} if health { str(${HEALTH_KEYS.failing}),${STATE} -m found }`,
  // Without its daemon, a router is healthy until it fails to connect a request to any task.
  "http-after-response set-var(proc.unreached) date if { status 503 } { var(txn.start) -m found } !{ var(txn.ms) -m found } !empty",
  `${respond(503, "outdated")} if health { str(${HEALTH_KEYS.validUntil}),${STATE},sub(proc.unreached) -m int lt 0 }`,
  `${respond(200, "ok")} if health`,
  `acl challenge var(txn.path) -m reg '^${CHALLENGE_PATH}[A-Za-z0-9_-]+$'`,
  "http-request set-var(txn.token) path,field(4,/,0) if challenge",
  `http-request set-var(txn.answer) var(txn.host),concat(:,txn.token),map_str(${mapFile("challenges")}) if challenge`,
  `http-request return status 200 content-type text/plain lf-string %[var(txn.answer)] if { var(txn.answer) -m found }`,
];
