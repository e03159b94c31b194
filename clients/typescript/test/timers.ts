/** Options for a test that fails if the machine stalls while a real timer runs. */
export const RACES_TIMER = { skip: process.env.SHORT_TESTS === "1" && "races a timer" };
