// Keeps the protection of a service's routes through an automatic rollback, and says so in its status.

import { asMessage, noteOf } from "../../../../proto/model/note.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { protectedRollback, rollbackText } from "../../routing/protection/rollback.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";

/** `service` is rolled back, and not stored yet. */
export function withKeptProtection(view: ReadTx, service: NormalizedService): NormalizedService {
  const current = (view.services.get(service.id) ?? service).spec;
  const spec = protectedRollback(view, { earlier: service.spec, current });
  const text = rollbackText({ earlier: [service.spec], kept: [spec] });
  const { updateStatus: status } = service;
  if (text === undefined || status === undefined) return { ...service, spec };
  const { message, why } = asMessage(noteOf(status.message, status.why), "; ", text);
  return { ...service, spec, updateStatus: { ...status, message, why, reason: message, whyStopped: why } };
}
