// The rules for a user's name.

import { isId } from "../ids.ts";
import { SELF, USER_SERVER_NAME } from "./user.ts";

const LENGTH_MAX = 63;
/** Lower case and without spaces, so that no name resembles another or an author such as "alice on m1". */
const NAME = /^[a-z0-9](?:[a-z0-9_.@-]*[a-z0-9])?$/;
/** Besides these two, the first words of authors who are not users. */
const RESERVED: readonly string[] = [SELF, USER_SERVER_NAME, "root", "node", "somebody"];

export function userNameProblem(name: string): string | undefined {
  if (name.length > LENGTH_MAX || !NAME.test(name))
    return `a user name has up to ${LENGTH_MAX} lower-case letters, digits, '-', '_', '.' and '@', and begins and ends with a letter or digit`;
  if (RESERVED.includes(name)) return "this name is reserved; choose another";
  return isId(name) ? "it has the form of an ID; choose another" : undefined;
}
