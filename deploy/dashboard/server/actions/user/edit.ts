// Creates a user, or changes their settings.

import { invalid } from "../../../../../proto/base/errors.ts";
import { asWarning } from "../../../../../proto/base/warning.ts";
import { UserRole } from "../../../../../proto/gen/users.ts";
import { checkStillLimited } from "../../../../../proto/model/users/permissions.ts";
import { normalizeGrant } from "../../../../../proto/model/users/normalize-grant.ts";
import type { OnProgress } from "../../../../client/operation.ts";
import { createUser } from "../../../../client/operations/user/credential.ts";
import { planUser } from "../../../../client/operations/user/safeguards.ts";
import { emptySpec } from "../../../../client/operations/user/spec.ts";
import { updateUser } from "../../../../client/operations/user/update.ts";
import { patternWarnings } from "../../../../client/queries/stack-patterns.ts";
import { type UserEdit, type UserSettings, keysOf } from "../../../api/users.ts";
import { settingsOf } from "../../views/users/settings.ts";
import { VALUE_BYTES_MAX, fieldsOf, text } from "../fields.ts";
import type { ActionHandler } from "../handler.ts";
import { LABELS, changeLines, requestOf } from "./change.ts";
import { CONFIRMED, checkNewName, getUser, lockoutWarnings, matcherWarnings, readUser } from "./target.ts";

export const USER_EDIT: ActionHandler<UserEdit> = {
  writes: ["createUser", "updateUser"],
  parse: ({ after, before, kind, user }) => ({
    kind: kind as UserEdit["kind"],
    user: text(user, "name"),
    before: parseSettings(before),
    after: parseSettings(after),
  }),
  read: async (client, action) => (action.kind === "user-create" ? { action, state: "" } : readUser(client, action)),
  command: (edit) => ({
    words: ["user", edit.kind === "user-create" ? "create" : "update", ...requestOf(edit).flags],
    target: edit.user,
  }),
  plan: async ({ client }, edit) => {
    const [{ kind, user: name }, { change, flags }] = [edit, requestOf(edit)];
    if (flags.length === 0) throw invalid("nothing to update: change a setting first");
    if (kind === "user-create") await checkNewName(client, name);
    const before = kind === "user-create" ? undefined : await getUser(client, name);
    const { question, spec, warnings: own } = await planUser(client, before?.spec ?? emptySpec(name), change);
    if (before !== undefined && change.allStacks !== true) checkStillLimited(before.spec, spec);
    const warnings = [
      ...own,
      ...(change.allStacks === true ? [asWarning("access-granted", `${name} will see every stack.`)] : []),
      ...(change.role === UserRole.ADMIN
        ? [asWarning("access-granted", "An admin can do everything that root can, on every node.")]
        : []),
      ...(await matcherWarnings(client, { ...spec, sso: change.sso ?? change.ssoAdd ?? [] })),
      ...(await patternWarnings(client, name, change.stack ?? change.stackAdd)),
      ...(before === undefined ? [] : await lockoutWarnings(client, { before, after: { ...before, spec } })),
    ];
    return {
      note: before === undefined ? nextStep(edit) : "The change applies at once. Running services stay as they are.",
      changes: changeLines({
        before: before === undefined ? {} : settingsOf(before.spec),
        after: settingsOf({ ...spec, allow: spec.allow.map(normalizeGrant) }),
      }),
      warnings,
      ...(question !== undefined && {
        loss: { name, text: `The limits of ${name} no longer protect the cluster. ${question}` },
      }),
      dependsOn: [...warnings, question ?? ""],
    };
  },
  run: async ({ client, print }, edit) => {
    const { change } = requestOf(edit);
    const show: OnProgress = ({ message }) => print(message);
    if (edit.kind === "user-update") await updateUser(client, { ref: edit.user, change, ...CONFIRMED }, show);
    else {
      // The user gets no credential, so that no private key reaches a browser.
      await createUser(client, { name: edit.user, change, ...CONFIRMED }, show);
      print(nextStep(edit));
    }
    return { kind: "done" };
  },
};

function parseSettings(value: unknown): UserSettings {
  const fields = fieldsOf(value);
  return Object.fromEntries(
    keysOf(LABELS).map((name) => [name, text(fields[name] ?? "", `field ${LABELS[name]}`, VALUE_BYTES_MAX).trim()]),
  );
}

function nextStep({ after, user }: UserEdit): string {
  return after.sso === ""
    ? `To sign in, ${user} needs a context file. Create it with: tsswarm user rotate ${user} > ${user}.context`
    : `Anyone who matches can sign in as ${user} with single sign-on. Send them the team dashboard's address.`;
}
