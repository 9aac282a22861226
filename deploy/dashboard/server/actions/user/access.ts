// Suspends, resumes or removes a user.

import { removeUser, updateUser } from "../../../../client/operations/user/update.ts";
import type { UserAccessAction } from "../../../api/users.ts";
import { settingsOf } from "../../views/users/settings.ts";
import { text } from "../fields.ts";
import type { ActionHandler } from "../handler.ts";
import { changeLines } from "./change.ts";
import { CONFIRMED, getUser, lockoutWarnings, readUser } from "./target.ts";

const WORDS = { "user-suspend": ["update", "--suspend"], "user-resume": ["update", "--resume"], "user-remove": ["rm"] };

export const USER_ACCESS: ActionHandler<UserAccessAction> = {
  writes: ["updateUser", "removeUser"],
  parse: ({ kind, user }) => ({ kind: kind as UserAccessAction["kind"], user: text(user, "user") }),
  read: readUser,
  command: ({ kind, user }) => ({ words: ["user", ...WORDS[kind]], target: user }),
  plan: async ({ client }, { kind, user: name }) => {
    const before = await getUser(client, name);
    const settings = settingsOf(before.spec);
    if (kind === "user-resume")
      return {
        note: `${name} can sign in again, with this access.`,
        changes: changeLines({ before: {}, after: settings }),
      };
    const warnings = await lockoutWarnings(client, { before });
    const viaGroups = before.spec.sso.some((matcher) => kind === "user-remove" || matcher.startsWith("group="));
    const note = `${name} is signed out at once, and their stacks keep running.${viaGroups ? " Members of another user's group can still sign in as that user." : ""}`;
    const plan = { note, warnings, dependsOn: warnings };
    if (kind === "user-suspend") return { ...plan, note: `${note} An admin can resume ${name} later.` };
    const loss = { name, text: `The settings of ${name} are deleted, and their context files never work again.` };
    return { ...plan, loss, changes: changeLines({ before: settings, after: {} }) };
  },
  run: async ({ client, print }, { kind, user: ref }) => {
    const suspended = kind === "user-suspend";
    if (kind === "user-remove") await removeUser(client, { ref });
    else await updateUser(client, { ref, change: {}, suspended, ...CONFIRMED }, ({ message }) => print(message));
    return { kind: "done" };
  },
};
