// A deployer types the name of a protected stack in the dashboard, and only a typed name reaches the leader.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { ActionItem, Plan } from "../../../../../deploy/dashboard/api/actions.ts";
import { preconditionError } from "../../../../../proto/base/errors.ts";
import { because } from "../../../../../proto/base/reason.ts";
import type { CallOptions } from "../../../../../proto/rpc/methods.ts";
import { RecordingDaemon } from "./recording-daemon.ts";

function planIn(item: ActionItem | undefined): Plan {
  assert.equal(item?.type, "plan");
  return item.plan;
}

test("a change that the protection rejects is planned again, and runs once the stack's name is typed", async () => {
  const daemon = new RecordingDaemon();
  const { removeService } = daemon.control;
  const guarded: typeof removeService = (request, options: CallOptions) =>
    options.typedNames?.includes("shop") === true
      ? removeService(request, options)
      : Promise.reject(preconditionError("it is protected", because("stack-protected", { stack: "shop" })));
  Object.assign(daemon.control, { removeService: guarded });
  const serve = async (token = "", typedName = ""): Promise<ActionItem | undefined> =>
    (await daemon.serve({ kind: "remove-service", service: "web" }, { token, typedName })).at(-1);

  const { loss, token } = planIn(await serve(planIn(await serve()).token, "web"));
  assert.equal(loss?.name, "shop");
  assert.match(loss.text, /^Stack shop is protected.* Removing web/);
  assert.partialDeepStrictEqual(await serve(token, "web"), { result: { kind: "rejected" } });
  assert.deepEqual(daemon.requestsOf("removeService"), []);
  assert.partialDeepStrictEqual(await serve(token, "shop"), { result: { kind: "pending" } });
  assert.equal(daemon.requestsOf("removeService").length, 1);
});
