// Finds what a new stack pattern gives a deployer beyond the stacks that they will create.

import { shortList } from "../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { ListRequest } from "../../../proto/gen/control.ts";
import { UserRole } from "../../../proto/gen/users.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { matchesStack, patternPrefix } from "../../../proto/model/users/stacks.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import type { Transports } from "../transport/transports.ts";

const NAMES_SHOWN_MAX = 10;

/** `user` is the deployer's name, and `stacks` what they are about to be granted. */
export async function patternWarnings(
  client: Pick<Transports, "control" | "signal">,
  user: string,
  stacks: readonly string[] = [],
): Promise<readonly WarningText[]> {
  const patterns = stacks.filter((stack) => patternPrefix(stack) !== undefined);
  if (patterns.length === 0) return [];
  const { signal } = client;
  const control = await client.control();
  const { users } = await collectPages(control.listUsers({}, { signal }));
  const { services } = await collectPages(control.listServices(ListRequest.create(), { signal }));
  const titles = new Map(
    services.flatMap(({ service }) => service?.spec?.labels[STACK_LABEL] ?? []).map((name) => [name, name]),
  );
  for (const { name, role, stacks: granted } of users.flatMap(({ spec }) => spec ?? []))
    if (name !== user && role === UserRole.DEPLOYER)
      for (const stack of granted) titles.set(stack, `${stack} (user ${name})`);
  const warning = (text: string, selects: (stack: string) => boolean): readonly WarningText[] => {
    const found = [...titles].flatMap(([stack, title]) => (selects(stack) ? title : []));
    return found.length === 0 ? [] : [asWarning("access-granted", `${text}: ${shortList(found, NAMES_SHOWN_MAX)}`)];
  };
  return patterns.flatMap((pattern) => [
    ...warning(
      `the pattern ${pattern} also gives ${user} access to stacks that exist or have a deployer`,
      (stack) => matchesStack([pattern], stack) || matchesStack([stack], pattern),
    ),
    ...warning(
      `the pattern ${pattern} needs a longer prefix to keep its names apart from those of another stack`,
      (stack) => !stacks.includes(stack) && [`${stack}-*`, `${stack}_*`].includes(pattern),
    ),
  ]);
}
