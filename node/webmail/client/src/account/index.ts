// Shows the pages that the webmail shares with My account (docs/develop/decisions.md#settings-pages), and the tools that lead from a
// message to rules and senders. The pages themselves are in node/console/src/assets/shared.

export { blockSender } from "./blocking";
export { blockable, type Sample } from "./from_message";
