// `tsswarm user`: manages the users who connect from other hosts, and their credentials.

import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { DEFAULT_LIFETIME_DAYS, SELF, normalizeUser } from "../../../proto/model/users/user.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { confirmUnless } from "../confirm.ts";
import { type Context, inform, print, warn, warnAll } from "../context.ts";
import { type ListOptions, printList } from "../format/list.ts";
import { inspectObjects } from "../inspect.ts";
import { FORMAT_HELP } from "../options.ts";
import { forEachRef } from "../refs.ts";
import type { Warning } from "../../client/operation.ts";
import { createUser, rotateUser } from "../../client/operations/user/credential.ts";
import type { UserChange } from "../../client/operations/user/spec.ts";
import { removeUser, updateUser } from "../../client/operations/user/update.ts";
import { patternWarnings } from "../../client/queries/stack-patterns.ts";
import { parsePeriod, printCredential } from "./credential.ts";
import { addSpecFlags } from "./flags.ts";
import { COLUMNS, userJson, userRow } from "./format.ts";

interface UpdateOptions extends UserChange {
  readonly suspend?: true;
  readonly resume?: true;
  readonly yes?: true;
}

const YES_HELP = "Do not ask before adding grants that amount to root";

export function addUser(command: Command, context: Context): void {
  addCredentialCommands(command, context);
  addReads(command, context);
  addChanges(command, context);
}

function addCredentialCommands(command: Command, context: Context): void {
  const onProgress = ({ message }: Warning): void => warn(context, message);
  addSpecFlags(command.command("create"), "create")
    .description("Create a user and print its context file")
    .argument("<name>")
    .option(
      "--expires <duration>",
      `Lifetime of the credential (default ${DEFAULT_LIFETIME_DAYS}d; with --sso, no credential)`,
      parsePeriod,
    )
    .option("-y, --yes", YES_HELP)
    .action(async (name: string, options: UserChange & { readonly expires?: number; readonly yes?: true }) => {
      const warnings = await patternWarnings(context, name, options.stack);
      const lifetimeMs = options.expires ?? (options.sso === undefined ? 0 : undefined);
      const credential = await createUser(
        context,
        { name, change: options, lifetimeMs, confirm: confirmUnless(context, options.yes) },
        onProgress,
      );
      if (credential === undefined)
        inform(context, `Created user ${name}, who uses single sign-on and needs no context file.`);
      else await printCredential(context, name, credential);
      warnAll(context, warnings);
    });

  command
    .command("rotate")
    .description("Replace a user's credential and print the new context file")
    .argument("<user>")
    .option("--expires <duration>", "Lifetime of the credential (default: that of the previous one)", parsePeriod)
    .option("--grace <duration>", "Keep earlier credentials valid for this long (default: revoke them)", parsePeriod)
    .action(async (ref: string, { expires = 0, grace = 0 }: { readonly expires?: number; readonly grace?: number }) => {
      const request = { ref, lifetimeMs: expires, graceMs: grace };
      await printCredential(context, ref, await rotateUser(context, request, onProgress));
    });
}

function addReads(command: Command, context: Context): void {
  const { signal } = context;
  command
    .command("ls")
    .alias("list")
    .description("List users")
    .option("--format <string>", FORMAT_HELP)
    .option("-q, --quiet", "Only display names")
    .action(async (options: ListOptions) => {
      const { users } = await collectPages((await context.control()).listUsers({}, { signal }));
      const rows = users.map((user) => userRow(normalizeUser(user), context.now()));
      const columns = rows.some(({ SSO }) => SSO !== "") ? [...COLUMNS, ["SSO", "SSO"] as const] : COLUMNS;
      printList(context, { rows, columns, id: "Name" }, options);
    });

  command
    .command("inspect")
    .description(`Display detailed information on one or more users ("${SELF}" is the caller)`)
    .argument("<user...>")
    .option("-f, --format <string>", FORMAT_HELP)
    .action(async (refs: readonly string[], { format }: { readonly format?: string }) => {
      const control = await context.control();
      await inspectObjects(context, {
        refs,
        format,
        get: (ref) => (ref === SELF ? control.getCurrentUser({}, { signal }) : control.getUser({ ref }, { signal })),
        json: (user) => userJson(normalizeUser(user), context.now()),
      });
    });
}

function addChanges(command: Command, context: Context): void {
  addSpecFlags(command.command("update"), "update")
    .description("Update one or more users")
    .argument("<user...>")
    .option("--suspend", "Reject the user's credentials until --resume")
    .option("--resume", "Accept the user's credentials again, after --suspend or a recovery")
    .option("-y, --yes", YES_HELP)
    .action((refs: readonly string[], options: UpdateOptions) => update(context, refs, options));

  command
    .command("rm")
    .alias("remove")
    .description("Remove one or more users and revoke their credentials")
    .argument("<user...>")
    .action(async (refs: readonly string[]) => {
      await forEachRef(context, refs, async (ref) => {
        await removeUser(context, { ref });
        print(context, ref);
      });
    });
}

async function update(context: Context, refs: readonly string[], { yes, ...options }: UpdateOptions): Promise<void> {
  if (Object.keys(options).length === 0) throw invalid("nothing to update: see `tsswarm user update --help`");
  if (options.suspend && options.resume) throw invalid("conflicting options: specify either --suspend or --resume");
  const suspended = options.resume ? false : options.suspend;
  await forEachRef(context, refs, async (ref) => {
    await updateUser(
      context,
      { ref, change: options, suspended, confirm: confirmUnless(context, yes) },
      ({ message }) => warn(context, message),
    );
    print(context, ref);
    if ((options.endpointAdd ?? options.endpointRm) !== undefined)
      inform(context, `Existing context files keep their endpoints. \`tsswarm user rotate ${ref}\` prints a new one.`);
  });
}
