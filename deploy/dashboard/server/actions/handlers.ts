// The handler of each kind of action. One that is missing here does not compile.

import type { Action } from "../../api/actions.ts";
import { CANCEL_OPERATION } from "./cancel-operation.ts";
import { fieldsOf, malformed } from "./fields.ts";
import { CREATE_FILE } from "./file/create.ts";
import { SET_FILE } from "./file/set.ts";
import type { ActionHandler } from "./handler.ts";
import { AVAILABILITY } from "./node/availability.ts";
import { LABELS } from "./node/labels.ts";
import { SERVICE_CHANGE } from "./service/change.ts";
import { MAINTENANCE_MODE } from "./service/maintenance-mode.ts";
import { REMOVE_SERVICE } from "./service/remove.ts";
import { CANCEL_DEPLOY } from "./stack/cancel.ts";
import { DEPLOY } from "./stack/deploy.ts";
import { PROMOTE_STACK } from "./stack/promote.ts";
import { REMOVE_STACK } from "./stack/remove.ts";
import { ROLLBACK_STACK } from "./stack/rollback.ts";
import { STACK_VARIABLE } from "./stack/variable.ts";
import { TRASH_PURGE } from "./trash/purge.ts";
import { TRASH_RESTORE, TRASH_RESTORE_STACK } from "./trash/restore.ts";
import { VOLUME_BACKUP } from "./volume/backup.ts";
import { VOLUME_FAILOVER } from "./volume/failover.ts";
import { VOLUME_MOVE } from "./volume/move.ts";
import { VOLUME_RESTORE } from "./volume/restore.ts";
import { USER_ACCESS } from "./user/access.ts";
import { USER_EDIT } from "./user/edit.ts";

export const HANDLERS: Readonly<Record<Action["kind"], ActionHandler<Action>>> = {
  scale: SERVICE_CHANGE,
  image: SERVICE_CHANGE,
  env: SERVICE_CHANGE,
  limits: SERVICE_CHANGE,
  restart: SERVICE_CHANGE,
  run: SERVICE_CHANGE,
  rollback: SERVICE_CHANGE,
  promote: SERVICE_CHANGE,
  pause: SERVICE_CHANGE,
  resume: SERVICE_CHANGE,
  autoscale: SERVICE_CHANGE,
  route: SERVICE_CHANGE,
  "remove-route": SERVICE_CHANGE,
  maintenance: MAINTENANCE_MODE,
  "remove-service": REMOVE_SERVICE,
  "create-file": CREATE_FILE,
  "set-file": SET_FILE,
  labels: LABELS,
  "volume-backup": VOLUME_BACKUP,
  "volume-failover": VOLUME_FAILOVER,
  "volume-move": VOLUME_MOVE,
  "volume-restore": VOLUME_RESTORE,
  drain: AVAILABILITY,
  activate: AVAILABILITY,
  "cancel-operation": CANCEL_OPERATION,
  "cancel-deploy": CANCEL_DEPLOY,
  "remove-stack": REMOVE_STACK,
  deploy: DEPLOY,
  "rollback-stack": ROLLBACK_STACK,
  "promote-stack": PROMOTE_STACK,
  "stack-variable": STACK_VARIABLE,
  "trash-restore": TRASH_RESTORE,
  "trash-restore-stack": TRASH_RESTORE_STACK,
  "trash-purge": TRASH_PURGE,
  "user-create": USER_EDIT,
  "user-update": USER_EDIT,
  "user-suspend": USER_ACCESS,
  "user-resume": USER_ACCESS,
  "user-remove": USER_ACCESS,
};

/** Throws InvalidArgument. */
export function parseAction(json: string): Action {
  const fields = fieldsOf(parseJson(json));
  const { kind } = fields;
  if (typeof kind !== "string" || !Object.hasOwn(HANDLERS, kind)) throw malformed();
  return HANDLERS[kind as Action["kind"]].parse(fields);
}

function parseJson(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch {
    // The parser's message may quote a password.
    throw malformed();
  }
}
