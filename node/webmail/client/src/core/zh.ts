// The Chinese texts of this folder.

export const zh: Record<string, string> = {
  "It exists already.": "该内容已存在。",
  "It is too large for the server.": "内容过大，超出了服务器的限制。",
  "It no longer exists, or is no longer shared with you.": "该内容已不存在，或已不再与您共享。",
  "It was changed elsewhere in the meantime. Try again.": "该内容刚在别处被修改，请重试。",
  "Something went wrong.": "出错了。",
  "The other site has refused, or cannot be reached.": "对方网站拒绝了请求，或无法连接。",
  "The server cannot be reached. Try again in a moment.": "无法连接服务器，请稍后重试。",
  "The server is busy. Try again in a moment.": "服务器繁忙，请稍后重试。",
  "The server refused this: {reason}": "服务器拒绝了此操作：{reason}",
  "The storage is full. Delete something and try again.": "存储空间已满，请删除部分内容后重试。",
  "Too many requests. Try again later.": "请求过于频繁，请稍后重试。",
  "You do not have permission to do this.": "您没有执行此操作的权限。",
};
