// The placeholder for values that a user's role may not see.

export const HIDDEN = "<hidden>";
