// Checks secrets that are used as environment variables, so that a bad one fails the request instead of the tasks.

import type { FileVersion } from "../../../proto/gen/objects.ts";
import type { ContainerSpec, FileReference } from "../../../proto/gen/specs.ts";
import { targetPath } from "../../../proto/model/secrets/files.ts";
import { SECRET_VARIABLES_MAX, secretVariables, valueProblem } from "../../../proto/model/secrets/variables.ts";
import { type Field, fieldError, invalidField } from "./fields.ts";

const NAME = /^[a-zA-Z_][\w.-]{0,254}$/;

export function validateVariables({ path, value: container }: Field<ContainerSpec>): void {
  if (container.configs.some(({ env }) => env !== undefined))
    throw fieldError(`${path}.configs`, "only a secret can be a variable: use --secret or --env");
  const at = `${path}.secrets`;
  const variables = secretVariables(container);
  if (variables.length > SECRET_VARIABLES_MAX)
    throw fieldError(at, `at most ${SECRET_VARIABLES_MAX} secrets can be variables: mount the others as files`);
  const taken = new Map(container.env.map((entry) => [entry.split("=", 1)[0], "the service's environment"]));
  for (const variable of variables) {
    const { env, gid, mode, name, target, uid } = variable;
    const field = { path: `${at}.env`, value: env };
    if (!NAME.test(env)) throw invalidField(field, "it must be a variable's name, such as DB_PASSWORD");
    if (env === "PATH") throw invalidField(field, "it cannot be secret, because errors show it: use --env");
    if (!["", targetPath("secret", variable)].includes(target) || uid !== "" || gid !== "" || mode !== undefined)
      throw fieldError(
        at,
        `variable ${env} cannot have a target, uid, gid or mode: for a file, add secret ${name} again`,
      );
    const other = taken.get(env);
    if (other !== undefined) throw fieldError(at, `${other} and secret ${name} both set ${env}: remove one of them`);
    taken.set(env, `secret ${name}`);
  }
}

/** Throws InvalidArgument. Content that a backup left out is empty, and is checked when it is set again. */
export function checkVariableContent(
  { env, name, service }: { readonly env: string; readonly name: string; readonly service: string },
  { data, templateDriver }: Pick<FileVersion, "data" | "templateDriver">,
): void {
  const reject = (problem: string): never => {
    throw fieldError(
      "task.container.secrets",
      `secret ${name} cannot be variable ${env} of service ${service}: ${problem}`,
    );
  };
  // A template's result differs by task, so it cannot be checked here.
  if (templateDriver !== "") reject("it is a template: store the complete value, or mount it as a file");
  const problem = data.length === 0 ? undefined : valueProblem(data);
  if (problem !== undefined) reject(problem);
}

/** A client may send a variable back without `env`, but with the target that identifies it. */
export function withKeptVariables(secrets: readonly FileReference[], before: ContainerSpec): readonly FileReference[] {
  const names = new Map(secretVariables(before).map(({ env, target }) => [target, env]));
  return secrets.map((each) => (names.has(each.target) ? { ...each, env: each.env ?? names.get(each.target) } : each));
}
