// Connects the loops that rewrite a manager's log to a simulated daemon.

import type { PurgeDeps } from "../../../../manager/features/autolock/purge-old-root.ts";
import { defined } from "../../../../proto/base/assert.ts";
import type { Daemon } from "../../machine.ts";
import type { Identity } from "./identity.ts";

export function rewriteDeps(daemon: Daemon, identities: ReadonlyMap<string, Identity>): PurgeDeps {
  const { log, name, process, storage, store } = daemon.running;
  const { clock } = process;
  const identity = defined(identities.get(name), "a manager's identity");
  return {
    ...daemon,
    clock,
    storage,
    store,
    requestSnapshot: () => log.requestSnapshot(),
    renewNodeKey: () => process.receive(identity.renew()),
  };
}
