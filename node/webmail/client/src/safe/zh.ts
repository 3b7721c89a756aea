// The Chinese texts of this folder.

export const zh: Record<string, string> = {
  "Hide quoted text": "隐藏引用内容",
  "Message content": "邮件正文",
  "Show quoted text": "显示引用内容",
};
