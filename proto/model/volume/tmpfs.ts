// Parses and checks the options of a tmpfs mount.

import { invalid } from "../../base/errors.ts";
import { parseBytes } from "../../base/units.ts";
import { Mount, Mount_Type } from "../../gen/specs.ts";

const OPTION =
  /^((no)?(exec|suid|dev|atime|diratime|relatime|strictatime)|a?sync|dirsync|noswap|size=\d+%|(uid|gid|nr_inodes|nr_blocks|mpol)=[\w:-]{1,64})$/;

/** Parses options in the format of `--tmpfs`: "size=64m,mode=700,exec". It does not check the further ones. */
export function parseTmpfs({ options, target }: { readonly target: string; readonly options: string }): Mount {
  let mount = Mount.create({ type: Mount_Type.TMPFS, target });
  const tmpfsOptions: string[] = [];
  for (const word of options.split(",")) {
    const value = word.slice(word.indexOf("=") + 1);
    if (word === "ro" || word === "rw") mount = { ...mount, readOnly: word === "ro" };
    else if (/^size=[^%]*$/.test(word)) mount = { ...mount, tmpfsSizeBytes: parseBytes(value) };
    else if (/^mode=0?[0-7]{1,4}$/.test(word)) mount = { ...mount, tmpfsMode: parseInt(value, 8) };
    else if (!/^(defaults|r?private|)$/.test(word)) tmpfsOptions.push(word);
  }
  return { ...mount, tmpfsOptions };
}

export function isTmpfsOption(option: string): boolean {
  return OPTION.test(option);
}

/** Throws InvalidArgument for an unknown option. */
export function checkTmpfsOptions({ target, tmpfsOptions }: Mount): void {
  const unknown = tmpfsOptions.find((option) => !isTmpfsOption(option));
  if (unknown !== undefined) throw invalid(`invalid tmpfs option "${unknown.slice(0, 80)}" for ${target}`);
}
