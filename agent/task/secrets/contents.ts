// Turns the secrets and configs received from the managers into a task's files and variables.

import { SwarmError } from "../../../proto/base/errors.ts";
import type { FileVersion } from "../../../proto/gen/objects.ts";
import type { FileReference, SecretAccess } from "../../../proto/gen/specs.ts";
import { type TemplateSources, renderFileTemplate } from "../../../proto/model/secrets/file-template.ts";
import { FILE_MODE, FILE_KIND_NAMES, targetPath, versionId } from "../../../proto/model/secrets/files.ts";
import { isVariable, secretVariables, variableValue } from "../../../proto/model/secrets/variables.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { type TemplateNode, templateContextOf } from "../../../proto/model/task/template-context.ts";
import { expandTask } from "../templates.ts";

export interface TaskFile {
  /** The path in the container. */
  readonly path: string;
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
  readonly access?: SecretAccess | undefined;
  readonly data: Uint8Array;
  readonly isSecret?: boolean;
}

/** Throws InvalidArgument if a template cannot be expanded. */
export function contentsOf(
  task: NormalizedTask,
  versions: readonly FileVersion[],
  node: TemplateNode,
): { readonly files: readonly TaskFile[]; readonly secretEnv: readonly string[] } {
  const { container } = expandTask(task, node).spec;
  const byId = new Map(versions.map((version) => [version.id, version]));
  const versionOf = (reference: FileReference): FileVersion => {
    const version = byId.get(versionId(reference));
    if (version === undefined) throw new SwarmError("Internal", `the manager did not send ${reference.name}`);
    return version;
  };
  const secretEnv = secretVariables(container).map((each) => `${each.env}=${variableValue(versionOf(each).data)}`);
  const sources: TemplateSources = {
    context: templateContextOf(task, node),
    env: [...container.env, ...secretEnv],
    byTarget: (noun, target) => {
      const reference = container[`${noun}s`].find((each) => each.target === target);
      return reference && versionOf(reference).data;
    },
  };
  const files = FILE_KIND_NAMES.flatMap((noun) =>
    container[`${noun}s`]
      .filter((each) => !isVariable(each))
      .map((reference) => {
        const { access, gid, mode = FILE_MODE, name, uid } = reference;
        const { data, templateDriver } = versionOf(reference);
        return {
          path: targetPath(noun, reference),
          uid: Number(uid),
          gid: Number(gid),
          mode,
          isSecret: noun === "secret",
          ...(access && { access }),
          data: templateDriver === "" ? data : renderFileTemplate({ noun, name, data }, sources),
        };
      }),
  );
  return { files, secretEnv };
}
