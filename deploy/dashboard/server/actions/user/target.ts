// Reads the user that an action changes, and finds out who would be locked out.

import { invalid, unlessCode } from "../../../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../../../proto/base/warning.ts";
import { UserRole } from "../../../../../proto/gen/users.ts";
import { userNameProblem } from "../../../../../proto/model/users/name.ts";
import { normalizeMatcher } from "../../../../../proto/model/users/sso.ts";
import { type NormalizedUser, normalizeUser, userStatus } from "../../../../../proto/model/users/user.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import type { OperationClient } from "../../../../client/operation.ts";
import type { Consent } from "../../../../client/operations/user/safeguards.ts";
import { currentUser } from "../../cluster/identity.ts";
import type { Target } from "../handler.ts";
import { digestOf } from "../target.ts";

/** An action runs only after its plan, with the same question, was confirmed. */
export const CONFIRMED: Consent = { confirm: () => Promise.resolve() };

export async function getUser(client: OperationClient, ref: string): Promise<NormalizedUser> {
  return normalizeUser(await (await client.control()).getUser({ ref }, { signal: client.signal }));
}

export async function readUser<A extends { readonly user: string }>(
  client: OperationClient,
  action: A,
): Promise<Target<A>> {
  const { id, spec, suspended } = await getUser(client, action.user);
  return { action: { ...action, user: spec.name }, state: digestOf([id, spec, suspended]) };
}

export async function checkNewName(client: OperationClient, name: string): Promise<void> {
  const problem = userNameProblem(name);
  if (problem !== undefined) throw invalid(`invalid name "${name}": ${problem}`);
  if ((await getUser(client, name).catch(unlessCode("NotFound"))) !== undefined)
    throw invalid(`user ${name} already exists: choose another name`);
}

/** `after` is absent if the user loses all access. */
export async function lockoutWarnings(
  client: OperationClient,
  { after, before }: { readonly before: NormalizedUser; readonly after?: NormalizedUser },
): Promise<readonly WarningText[]> {
  const isAdmin = (user: NormalizedUser | undefined): boolean =>
    user?.spec.role === UserRole.ADMIN && userStatus(user, client.now()) === "active";
  if (!isAdmin(before)) return [];
  const { signal } = client;
  const control = await client.control();
  const isSelf = (await currentUser(control, signal))?.id === before.id;
  if (isAdmin(after)) {
    const lost = isSelf ? before.spec.sso.filter((matcher) => after?.spec.sso.includes(matcher) !== true) : [];
    return lost.map((matcher) =>
      asWarning("access-lost", `This is your own user. If you sign in through ${matcher}, you lock yourself out.`),
    );
  }
  const { users } = await collectPages(control.listUsers({}, { signal }));
  const isLast = !users.some((user) => user.id !== before.id && isAdmin(normalizeUser(user)));
  return [
    ...(isSelf
      ? [
          asWarning(
            "access-lost",
            "This is your own user. You lose admin access at once, and cannot undo that yourself.",
          ),
        ]
      : []),
    ...(isLast
      ? [asWarning("access-lost", "No other admin is active. Only root on a manager will be able to manage users.")]
      : []),
  ];
}

/** `sso` holds only the new matchers. Throws InvalidArgument. */
export async function matcherWarnings(
  client: OperationClient,
  { name, role, sso }: NormalizedUser["spec"],
): Promise<readonly WarningText[]> {
  const added = sso.map(normalizeMatcher);
  if (added.length === 0) return [];
  const { signal } = client;
  const control = await client.control();
  if ((await control.getSso({}, { signal })).spec === undefined)
    return [
      asWarning(
        "sso-incomplete",
        "Single sign-on is not set up yet. It works once an admin has run `tsswarm sso set`.",
      ),
    ];
  const person = (await currentUser(control, signal))?.person ?? "";
  if (role === UserRole.ADMIN || !added.includes(`email=${person}`)) return [];
  return [
    asWarning(
      "access-lost",
      `${person} is your own address, and it overrides your groups. You become ${name} and lose admin access.`,
    ),
  ];
}
