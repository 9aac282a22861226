// Reads the secrets and configs of a stack, and the references of services to them. Contents are copied byte for byte
// and never appear in messages.

import { FileReference } from "../../../../proto/gen/specs.ts";
import { StackFile, type StackSpec } from "../../../../proto/gen/stacks.ts";
import { FILE_BYTES_MAX, FILE_MODE } from "../../../../proto/model/secrets/files.ts";
import { checkStackSize } from "../../../../proto/model/service/stack-size.ts";
import { withinLimit } from "../../../../proto/base/size-limits.ts";
import { own, locationOf, errorAt, sortedBy, withErrorContext } from "../location.ts";
import { type ReadContext, attempt } from "../read-context.ts";
import { routeFiles } from "../schema/routes.ts";
import { secretEnvOf } from "../schema/x-tsswarm.ts";
import type { FileObject, Service } from "../types.ts";
import { type StackScope, fullName, isSet, createMessage, stackLabels } from "./scope.ts";

type Kind = "secret" | "config";

/** Stops reading once the stack, with its `otherObjects`, exceeds the limits. */
export function stackFiles(scope: StackScope, otherObjects: number): Pick<StackSpec, "secrets" | "configs"> {
  const [secrets, configs] = [declaredFiles("secret", scope), declaredFiles("config", scope)];
  checkStackSize({ objects: otherObjects + secrets.length + configs.length });
  let bytes = 0;
  const read = (kind: Kind, [key, each]: readonly [string, FileObject]): StackFile => {
    const content = (): Uint8Array =>
      withErrorContext(locationOf(each, "file"), `${kind} ${key}`, () =>
        withinLimit(
          contentOf(each, scope.reading),
          { what: `a ${kind}`, max: FILE_BYTES_MAX[kind] },
          each.file ?? "its content",
        ),
      );
    const data = attempt(scope.reading, content) ?? Buffer.from("placeholder");
    bytes += data.length;
    checkStackSize({ bytes });
    return createMessage(StackFile, {
      name: fullName(scope, key, each),
      labels: stackLabels(scope, each.labels),
      templateDriver: each.template_driver,
      data,
    });
  };
  return { secrets: secrets.map((each) => read("secret", each)), configs: configs.map((each) => read("config", each)) };
}

function declaredFiles(kind: Kind, scope: StackScope): readonly (readonly [string, FileObject])[] {
  const declared = Object.entries<FileObject>(scope.model[`${kind}s`] ?? {}).filter(
    ([key, { external }]) => external !== true && !(kind === "secret" && isBuildOnly(key, scope)),
  );
  return sortedBy(declared, ([key]) => key);
}

/** A secret that only builds use stays on the build host. */
function isBuildOnly(key: string, { model }: StackScope): boolean {
  const services = Object.values(model.services ?? {});
  const usesIt = ({ secrets = [] }: Pick<Service, "secrets"> = {}): boolean =>
    secrets.some(({ source }) => source === key);
  return (
    services.some(({ build }) => usesIt(build)) &&
    !services.some(
      (service) =>
        usesIt(service) || [...routeFiles(service, "secret"), ...Object.values(secretEnvOf(service))].includes(key),
    )
  );
}

export function contentOf(declared: FileObject, reading: ReadContext): Uint8Array {
  const { file, environment, content, driver } = declared;
  const { envByFile, files, directory } = reading;
  if (isSet(driver)) throw errorAt(undefined, "drivers are not supported: use a file, or make it external");
  if (file === directory || [file, environment, content].filter((each) => each !== undefined).length !== 1)
    throw errorAt(undefined, "exactly one of file, environment, external or (for a config) content is required");
  if (file !== undefined) return files.bytes(file);
  const env = envByFile.get(locationOf(declared, "environment")?.file ?? "") ?? reading.env;
  const text = environment === undefined ? content : own(env, environment);
  if (text === undefined) throw errorAt(undefined, `the variable ${environment ?? ""} is not set`);
  return Buffer.from(text);
}

export function fileReferences(kind: Kind, service: Service, scope: StackScope): readonly FileReference[] {
  const references = (service[`${kind}s`] ?? []).map(({ source = "", target, uid = "0", gid = "0", mode }) => {
    const declared = own<FileObject>(scope.model[`${kind}s`], source);
    const name = fullName(scope, source, declared);
    mode ??= defaultMode(declared?.file, scope.reading);
    return createMessage(FileReference, { name, target: isSet(target) ? target : source, uid, gid, mode });
  });
  return sortedBy(references, ({ name }) => name);
}

export function variableReferences(service: Service, scope: StackScope): readonly FileReference[] {
  return sortedBy(Object.entries(secretEnvOf(service)), ([env]) => env).map(([env, key]) =>
    createMessage(FileReference, { name: fullName(scope, key, own(scope.model.secrets, key)), env }),
  );
}

/** Compose mounts the file itself, so a script can be run. */
function defaultMode(file: string | undefined, { files, isUp }: ReadContext): number {
  return isUp && file !== undefined && files.isExecutable?.(file) === true ? FILE_MODE | 0o111 : FILE_MODE;
}
