// Makes every call of the permission tables as one user, aimed at the stack "bank", and collects the answers.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { LOCAL_PERMISSIONS } from "../../../../deploy/daemon/access/local-permissions.ts";
import { ROUTE_PERMISSIONS } from "../../../../deploy/daemon/access/route-permissions.ts";
import { ControlService } from "../../../../proto/gen/control.ts";
import { FileKind } from "../../../../proto/gen/files.ts";
import { ServiceSpec } from "../../../../proto/gen/specs.ts";
import { StackSpec } from "../../../../proto/gen/stacks.ts";
import { CopyOpen_Action, StreamFrame } from "../../../../proto/gen/streams.ts";
import { type CallRule, permissionOf } from "../../../../proto/model/users/calls.ts";
import { CONTROL_PERMISSIONS } from "../../../../proto/model/users/control-permissions.ts";
import type { Service } from "../../../../proto/rpc/methods.ts";
import { stackMessages } from "../../../../proto/rpc/stack-messages.ts";
import type { UserClient } from "../../../cluster/support/user-client.ts";

export interface Victim {
  readonly serviceId: string;
  readonly version: number;
  readonly taskId: string;
  readonly image: string;
}

const RULES: Readonly<Record<string, CallRule>> = {
  ...CONTROL_PERMISSIONS,
  ...LOCAL_PERMISSIONS,
  ...ROUTE_PERMISSIONS,
};

/** A message ignores the fields that it does not have. */
function anyRequest(ref: string): object {
  const streams = { stdout: true, stderr: true };
  const query = { ...streams, since: 1, until: Math.floor(Date.now() / 1_000), verbose: true, insertDefaults: true };
  const names = { ref, id: ref, name: ref, service: ref, serviceRef: ref, stack: "bank" };
  return { ...names, ...streams, query, includePresent: true, withLog: true, sinceMs: 1, atMs: Date.now() };
}

function requestsFor(call: string, { image, serviceId, taskId, version }: Victim): readonly object[] {
  const inTask = (kind: object): readonly object[] => [
    Readable.from([StreamFrame.fromPartial({ frame: { $case: "open", value: { taskId, kind } } } as never)]),
  ];
  // A plan for an empty service would list all that it removes.
  const spec = ServiceSpec.fromPartial({ name: "bank_web", task: { container: { image: "tsswarm/demo:1" } } });
  const registry = image.split("/", 1)[0];
  if (call === "exec") return inTask({ $case: "exec", value: { args: ["/bin/busybox", "env"] } });
  if (call === "copyFiles") return inTask({ $case: "copy", value: { action: CopyOpen_Action.READ, path: "/run" } });
  if (call === "planService" || call === "updateService") return [{ id: serviceId, version, spec }];
  if (call === "runService") return [{ ref: "bank_web", entrypoint: ["/bin/busybox", "env"] }];
  if (call === "deployStack")
    return ["bank", "shop"].map((name) =>
      stackMessages(StackSpec.fromPartial({ name, services: [{ spec }] }), { dryRun: true }),
    );
  if (call === "getFile" || call === "listFiles")
    return ["bank_key", "bank_users"].map((ref) => ({ ref, kind: FileKind.SECRET }));
  if (call === "POST /auth") return [{ body: { serveraddress: registry } }];
  if (call === "watch") return [{ includePresent: true }];
  if (call === "readPast") return pastRequests();
  if (/image|distribution/i.test(call)) return [{ ref: image, reference: image }];
  if (call.includes("/secrets/")) return [anyRequest("bank_key")];
  if (/node/i.test(call)) return [anyRequest("w1")];
  if (/network/i.test(call)) return [anyRequest("bank_default")];
  return (/task/i.test(call) ? [taskId] : ["bank_web", "bank_crash"]).map(anyRequest);
}

function pastRequests(): readonly object[] {
  return Object.entries(ControlService as Service).flatMap(([method, { requestDeserialize, requestSerialize }]) => {
    if (!/^(get|list)/.test(method) || RULES[method] !== "view") return [];
    const request = requestSerialize({ ...(requestDeserialize(Buffer.alloc(0)) as object), ref: "bank_web" });
    return [{ atMs: Date.now(), method, request }];
  });
}

export function callsUpTo(permission: "view" | "admin"): readonly string[] {
  return Object.entries(RULES).flatMap(([call, rule]) =>
    permission === "admin" || permissionOf(rule) === "view" ? [call] : [],
  );
}

/** Returns each call with its responses and its error. */
export async function answersTo(
  client: UserClient,
  calls: readonly string[],
  victim: Victim,
): Promise<readonly (readonly [string, Buffer])[]> {
  const answers: (readonly [string, Buffer])[] = [];
  for (const call of calls) {
    // The role alone denies these, whatever the request.
    const isDenied = permissionOf(RULES[call] ?? "view") === "admin";
    for (const request of isDenied ? [{}] : requestsFor(call, victim)) {
      // A watch stays open after it has sent what exists.
      const signal = AbortSignal.timeout(call === "watch" ? 3_000 : 30_000);
      const answer = await client.read(call, request, signal);
      assert.doesNotMatch(answer.toString(), /^(Unauthenticated: (?!login attempt)|ResourceExhausted)/, call);
      answers.push([call, answer]);
    }
  }
  return answers;
}
