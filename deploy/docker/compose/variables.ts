// Lists the variables that a project uses, and rejects given values that contradict the stack's stored ones.

import { preconditionError } from "../../../proto/base/errors.ts";
import type { Project } from "./load.ts";
import { own } from "./location.ts";

/** Whether or not they are set. It leaves out those that services only get through `env_file: .env`. */
export function usedVariables(project: Project): ReadonlySet<string> {
  return new Set([...textVariables(project), ...contentVariables(project).map(({ name }) => name)]);
}

/** The variables that the project uses for anything but the content of a secret or config. */
export function textVariables({ model, reading: { used } }: Project): readonly string[] {
  const args = Object.values(model.services ?? {}).flatMap(({ build }) => Object.entries(build?.args ?? {}));
  return [
    ...used.variables.keys(),
    ...used.inEnvFiles,
    ...args.flatMap(([name, value]) => (value === null ? name : [])),
  ];
}

/** The secrets and configs that have `environment`, with that variable's name. */
export function contentVariables({
  model,
}: Project): readonly { readonly kind: "secret" | "config"; readonly key: string; readonly name: string }[] {
  return (["secret", "config"] as const).flatMap((kind) =>
    Object.entries(model[`${kind}s`] ?? {}).flatMap(([key, { environment: name }]) =>
      name === undefined ? [] : { kind, key, name },
    ),
  );
}

/** Throws FailedPrecondition, with names but no values. */
export function checkNoneOverridden(project: Project, stack: string): void {
  const { env, givenEnv } = project.reading;
  const names = [...usedVariables(project)].filter(
    (name) => (own(givenEnv, name) ?? own(env, name)) !== own(env, name),
  );
  if (names.length === 0) return;
  const list = names.sort().join(" ");
  throw preconditionError(
    [
      `stack ${stack} stores other values for ${names.join(", ")} than the shell or --env-file gives. Nothing was changed.`,
      `To use the stored values, do not pass these. To change one, run "tsswarm env set -p ${stack} NAME=VALUE".`,
      `To pass them with each deploy, run "tsswarm env unset -p ${stack} --no-deploy ${list}".`,
    ].join("\n"),
  );
}
