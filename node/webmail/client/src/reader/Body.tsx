// The text of a message with its invitation, images and files, and the notices about them.

import { EyeOff, FileSignature, ImageOff, Lock, Moon, Sun } from "lucide";
import { useCallback, useEffect, useMemo, useState } from "preact/hooks";
import { Invitation, invitationPart, invitationSummary } from "../calendar";
import { composeMailto } from "../compose";
import { call, isDark, t, type EmailBodyPart } from "../core";
import { MailFrame, offerForPrinting, PlainText, type Earlier } from "../safe";
import { Banner, Button, Dialog, showDialog } from "../ui";
import { Details } from "./Addresses";
import { Attachments } from "./Attachments";
import { Loaded } from "./Loaded";
import { imageSenders, trustsImages } from "./facts";
import { fileOfPart } from "./files";
import { allowedMessages, MessageImages, shownImages } from "./images";
import { contentArguments, withoutControls, type Content } from "./message";
import { omissionNote } from "./omissions";
import { partsOf, type Parts } from "./parts";
import { showPicture, showPreview } from "./Preview";
import { printoutOfAttached } from "./print";
import { protectionOf, protectionText } from "./protection";
import { saveMessage } from "./Source";

/** How the text is shown: as usual, in its own colours although the page is dark, or as its plain alternative. */
export type Look = "usual" | "original" | "plain";

interface Props {
  accountId: string;
  content: Content;
  isSuspect: boolean;
  confirmedSender: string | undefined;
  look: Look;
  setLook: (look: Look) => void;
  /** The messages before it. A quote of one of them is folded. */
  earlier?: Earlier | undefined;
  /** Loads the texts again without cutting them. */
  loadWhole?: () => Promise<void>;
}

/** The quoted part of a forwarded message is its content. */
const FORWARDED = /^\s*(fwd?|wg|tr|rv|enc|vb|vl|pd|doorst|i|转发|轉寄|転送)\s*[:：]/i;

export function Body(props: Props) {
  const { accountId, content, look, setLook } = props;
  const prefersPlain = look === "plain";
  const parts = useMemo(() => partsOf(content, prefersPlain), [content, prefersPlain]);
  const [images] = useState(() => new MessageImages(accountId, content));
  useEffect(() => () => images.close(), [images]);
  useEffect(() => {
    shownImages.set(content, images);
    return () => void shownImages.delete(content);
  }, [content, images]);
  const allowsRemote = useRemoteImages(props, parts.hasRemoteImages);
  const loadImage = useMemo(() => images.loader(allowsRemote === true), [images, allowsRemote]);
  const [isAdapted, setAdapted] = useState(false);
  const invitation = invitationPart(content.attachments);
  const files = parts.files.filter((part) => part.partId !== invitation?.partId || part.name !== null);
  const [first] = parts.sections;
  const summary = invitation && first?.kind === "text" ? invitationSummary(first.text) : "";
  const shared = { earlier: FORWARDED.test(content.subject ?? "") ? undefined : props.earlier, onMailto: composeMailto };
  const omitted = omissionNote(parts.sections);
  const keepsColors = look === "original";
  const protection = useMemo(() => protectionOf(content), [content]);
  const onPicture = useCallback((source: string) => showPicture(accountId, content, source), [accountId, content]);
  return (
    <div class="message-body">
      {protection && <Banner class="notice notice-quiet" icon={protection === "encrypted" ? Lock : FileSignature}>{protectionText(protection)}</Banner>}
      {parts.hasRemoteImages && allowsRemote === false && <BlockedImages {...props} />}
      {images.hasFailed.value && <p class="notice message-note">{t("Some images could not be loaded.")}</p>}
      {parts.hasEncodingProblem && (
        <p class="notice message-note">{t("The sender's character encoding is faulty, so some characters may be wrong.")}</p>
      )}
      {parts.isFlattened && <p class="notice message-note">{t("This message is too complex, so only its text is shown.")}</p>}
      {omitted && (
        <Banner class="notice notice-quiet" icon={EyeOff} actions={<Button small onClick={() => saveMessage(accountId, content)}>{t("Download message")}</Button>}>
          {omitted}
        </Banner>
      )}
      {invitation?.blobId && <Invitation accountId={accountId} blobId={invitation.blobId} message={content} from={content.from?.[0]?.email ?? ""} />}
      {summary && <div class="invitation-summary"><PlainText text={summary} {...shared} /></div>}
      {parts.sections.map((section) => {
        if (section.kind === "text") return <PlainText text={section.text.slice(section === first ? summary.length : 0)} flowed={section.flowed} {...shared} />;
        if (section.kind === "image") return <InlineImage accountId={accountId} images={images} part={section.part} />;
        return <MailFrame mail={section.mail} loadImage={loadImage} keepsColors={keepsColors} onAdapted={setAdapted} onPicture={onPicture} {...shared} />;
      })}
      {parts.sections.length === 0 && !invitation && protection !== "encrypted" && protection !== "unreadable" && <p class="muted">{emptyText(parts)}</p>}
      {isDark.value && !prefersPlain && (isAdapted || keepsColors) && (
        <Button small variant="plain" class="message-colors" icon={keepsColors ? Moon : Sun} onClick={() => setLook(keepsColors ? "usual" : "original")}>
          {keepsColors ? t("Dark colours") : t("Original colours")}
        </Button>
      )}
      {parts.isTruncated && <Truncated {...props} />}
      <Attachments accountId={accountId} subject={content.subject ?? ""} parts={files} pictures={parts.pictures} images={images} openMessage={(blobId) => showAttached(accountId, blobId)} />
    </div>
  );
}

function emptyText({ hasActiveContent }: Parts): string {
  if (hasActiveContent) return t("This message holds only active content, such as a web page, which is not shown for your safety.");
  return t("This message has no text.");
}

/** Returns whether remote images may load, or undefined while that is not known. */
function useRemoteImages({ content, isSuspect, confirmedSender }: Props, hasAny: boolean): boolean | undefined {
  const [isTrusted, setTrusted] = useState<boolean>();
  const senders = imageSenders().value;
  useEffect(() => {
    if (hasAny) void trustsImages({ isSuspect, confirmedSender }).then(setTrusted);
  }, [hasAny, isSuspect, confirmedSender, senders]);
  return allowedMessages.value.has(content.blobId) || isTrusted;
}

function BlockedImages({ content, confirmedSender }: Props) {
  const once = () => (allowedMessages.value = new Set(allowedMessages.value).add(content.blobId));
  const always = (sender: string) => (imageSenders().value = [...imageSenders().value, sender]);
  const actions = (
    <>
      <Button small onClick={once}>{t("Show images")}</Button>
      {confirmedSender !== undefined && (
        <Button small variant="plain" onClick={() => always(confirmedSender)}>{t("Always from this sender")}</Button>
      )}
    </>
  );
  return (
    <Banner class="notice notice-quiet" icon={ImageOff} actions={actions}>
      {t("Remote images are hidden, so the sender cannot see that you read this.")}
    </Banner>
  );
}

function Truncated({ accountId, content, loadWhole }: Props) {
  const [state, setState] = useState<"cut" | "busy" | "whole">(loadWhole ? "cut" : "whole");
  const load = async () => {
    setState("busy");
    await loadWhole?.();
    setState("whole");
  };
  const action =
    state === "whole" ? (
      <Button small onClick={() => saveMessage(accountId, content)}>{t("Download message")}</Button>
    ) : (
      <Button small busy={state === "busy"} onClick={() => void load()}>{t("Show more of it")}</Button>
    );
  return (
    <Banner class="notice" actions={action}>
      {state === "whole" ? t("The rest of this message is too long to show here.") : t("This message is long, so only its beginning is shown.")}
    </Banner>
  );
}

function InlineImage({ accountId, images, part }: { accountId: string; images: MessageImages; part: EmailBodyPart }) {
  const file = fileOfPart(accountId, part);
  // The list of files has the same picture, for the keyboard.
  const open = () => showPreview([file], file, true);
  return (
    <Loaded key={part.partId} load={() => images.ofPart(part)}>
      {(url) => url !== null && <img class="message-image" src={url} alt={withoutControls(part.name ?? "")} onClick={open} />}
    </Loaded>
  );
}

/** Opens a message that is attached to another. Its whole header is the sender's, so nothing in it is trusted. */
function showAttached(accountId: string, blobId: string): void {
  const load = async (signal: AbortSignal) => {
    const { parsed } = await call("Email/parse", { accountId, blobIds: [blobId], ...contentArguments() }, { signal });
    return parsed?.[blobId];
  };
  void showDialog((close) => (
    <Dialog title={t("Attached message")} size="large" class="attached-message" onClose={() => close()}>
      <Loaded load={load}>
        {(content) => (content ? <Attached accountId={accountId} content={content} /> : t("This file is not a message."))}
      </Loaded>
    </Dialog>
  ));
}

function Attached({ accountId, content }: { accountId: string; content: Content }) {
  const [look, setLook] = useState<Look>("usual");
  useEffect(() => offerForPrinting(() => printoutOfAttached(accountId, content)), [accountId, content]);
  return (
    <>
      <Details content={content} isConfirmed={false} />
      <Body accountId={accountId} content={content} isSuspect confirmedSender={undefined} look={look} setLook={setLook} />
    </>
  );
}
